package signerproxy

import (
	"container/list"
	"context"
	"errors"
	"math"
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
	minWindow = 32
)

var errOverloaded = errors.New("the cluster signs fewer attestations than its clients ask for: give its nodes more processor time")

// window limits the attestations in flight while the cluster is overloaded. Without it, the nodes would begin all of them and
// finish none in time. Requests beyond the limit wait in the proxy and fail there, which costs the nodes nothing.
//
// There is no limit at first, and again whenever the proxy is idle, so a slot's attestations never wait. Once the proxy has been
// busy for burstTime, the limit follows the answers like TCP's congestion window: a slow one halves it, at most once per round
// trip, and fast ones raise it.
type window struct {
	mu       sync.Mutex
	inFlight int
	limit    float64
	// busySince is when the proxy was last idle, and halvedAt is when the limit was last lowered.
	busySince, halvedAt time.Time
	// waiting has a channel for each waiting request, oldest first. Closing it admits the request.
	waiting list.List
}

// growth is what each fast answer adds to the limit, which thus grows by that fraction in each round trip.
const growth = 0.25

// admit waits until an attestation may go to a node. The caller calls leave when it is answered.
func (w *window) admit(ctx context.Context) (leave func(), err error) {
	if place, admitted := w.enter(); place != nil {
		sleep.UnlessCalled(ctx, windowWait, admitted)
		if w.withdraw(place, admitted) {
			return nil, errOverloaded
		}
	}
	sent := time.Now()
	return func() { w.leave(sent) }, nil
}

// enter returns the request's place in the queue, or nil if it need not wait.
func (w *window) enter() (place *list.Element, admitted chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inFlight == 0 {
		w.limit = math.Inf(1)
		w.busySince = time.Now()
	}
	if w.hasRoom() {
		w.inFlight++
		return nil, nil
	}
	admitted = make(chan struct{})
	return w.waiting.PushBack(admitted), admitted
}

// withdraw removes a request from the queue. It returns false if the request has been admitted.
func (w *window) withdraw(place *list.Element, admitted <-chan struct{}) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-admitted:
		return false
	default:
		w.waiting.Remove(place)
		return true
	}
}

func (w *window) leave(sent time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case time.Since(sent) < slowAnswer:
		w.limit += growth
	case time.Since(w.busySince) > burstTime && !sent.Before(w.halvedAt):
		w.limit = max(float64(w.inFlight)/2, minWindow)
		w.halvedAt = time.Now()
	}
	w.inFlight--
	for w.hasRoom() && w.waiting.Len() > 0 {
		admitted, _ := w.waiting.Remove(w.waiting.Front()).(chan struct{})
		close(admitted)
		w.inFlight++
	}
}

func (w *window) hasRoom() bool { return float64(w.inFlight) < w.limit }
