package signerproxy

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// slowAnswer is the time from which an answer shows that requests queue at the node. It is well below tryTime, after which
	// each request would go to all nodes.
	slowAnswer = 500 * time.Millisecond
	// windowWait is how long an attestation waits in the proxy. That leaves the nodes enough of totalTime to sign it.
	windowWait = 1500 * time.Millisecond
	// burstTime is how long a client may keep the proxy busy without any limit.
	burstTime = time.Second
	// calmTime is how long a limit outlasts the last sign of overload.
	calmTime  = 2 * time.Second
	minWindow = 32
	// growth is what each fast answer adds to the limit, which thus grows by that fraction in each round trip.
	growth = 0.25
)

var errOverloaded = errors.New("the cluster signs fewer attestations than its clients ask for: give its nodes more processor time")

// window limits the attestations in flight while the cluster is overloaded. Without it, the nodes would begin all of them and
// finish none in time. It is in one of these states:
//
//	open       There is no limit, so a slot's attestations never wait.
//	limited    Requests beyond the limit wait. The limit follows the answers like TCP's congestion window: a slow one halves
//	           it, at most once per round trip, and fast ones raise it.
//	shedding   The same, but only as many requests wait as may be in flight. The others fail at once.
//
// The transitions are:
//
//	open → limited       An answer is slow, and the proxy has been busy for burstTime.
//	limited → shedding   A request has waited for windowWait in vain.
//	any state → open     For calmTime, no answer was slow and no request found the window full.
type window struct {
	mu       sync.Mutex
	inFlight int
	// limit is 0 while the window is open.
	limit    float64
	shedding bool
	// waiting has a channel for each waiting request, oldest first. Closing it admits the request.
	waiting list.List

	busySince, halvedAt, overloadedAt, signedAt time.Time
}

// admit waits until an attestation may go to a node. The caller calls leave when the request has ended.
func (w *window) admit(ctx context.Context) (leave func(signed bool), err error) {
	place, admitted, err := w.enter()
	if err != nil {
		return nil, err
	}
	if place != nil {
		expired := sleep.UnlessCalled(ctx, windowWait, admitted)
		if w.withdraw(place, admitted, expired) {
			return nil, errOverloaded
		}
	}
	sent := time.Now()
	return func(signed bool) { w.leave(sent, signed) }, nil
}

// enter returns the request's place in the queue, or nil if it need not wait.
func (w *window) enter() (place *list.Element, admitted chan struct{}, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.overloadedAt) > calmTime {
		w.limit = 0
		w.shedding = false
	}
	if w.inFlight == 0 && w.limit == 0 {
		w.busySince = now
	}
	if w.hasRoom() {
		w.inFlight++
		return nil, nil, nil
	}
	w.overloadedAt = now
	if w.shedding && float64(w.waiting.Len()) >= w.limit {
		return nil, nil, errOverloaded
	}
	admitted = make(chan struct{})
	return w.waiting.PushBack(admitted), admitted, nil
}

// withdraw removes a request from the queue. It returns false if the request has been admitted.
func (w *window) withdraw(place *list.Element, admitted <-chan struct{}, expired bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-admitted:
		return false
	default:
		w.waiting.Remove(place)
		w.shedding = w.shedding || expired
		return true
	}
}

func (w *window) leave(sent time.Time, signed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	took := now.Sub(sent)
	if signed {
		w.signedAt = now
	}
	if signed && took < slowAnswer/2 && w.limit > 0 {
		w.limit += growth
	}
	if took >= slowAnswer && now.Sub(w.busySince) > burstTime {
		w.overloadedAt = now
		if !sent.Before(w.halvedAt) {
			w.limit = max(float64(w.inFlight)/2, minWindow)
			w.halvedAt = now
		}
	}
	w.inFlight--
	for w.hasRoom() && w.waiting.Len() > 0 {
		admitted, _ := w.waiting.Remove(w.waiting.Front()).(chan struct{})
		close(admitted)
		w.inFlight++
	}
}

func (w *window) hasRoom() bool { return w.limit == 0 || float64(w.inFlight) < w.limit }

// isQueueing reports whether many attestations are in flight at a node that still signs. Such a node does not hang, and sending
// its requests to all other nodes too would multiply the load.
func (w *window) isQueueing() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.limit > 0 && w.inFlight >= minWindow && time.Since(w.signedAt) < tryTime
}
