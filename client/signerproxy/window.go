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
	// An answer that takes slowAnswer or longer shows that requests are queuing at the node. This
	// threshold is well below tryTime, after which each request would go to other nodes too.
	slowAnswer = 500 * time.Millisecond
	// windowWait is how long an attestation waits in the proxy. That leaves the nodes enough of
	// totalTime to sign it.
	windowWait = 1500 * time.Millisecond
	// burstTime is how long a client may keep the proxy busy without any limit.
	burstTime = time.Second
	// calmTime is how long a limit outlasts the last sign of overload.
	calmTime = 2 * time.Second
	// minWindow is the lowest limit. In the state "shedding", the lowest limit is half of
	// minWindow.
	minWindow = 32
	// growth is what each fast answer adds to the limit, which thus grows by that fraction in each
	// round trip.
	growth = 0.25
)

var errOverloaded = errors.New(
	"the cluster cannot sign attestations as fast as clients request them: give its nodes more CPU")

// congestionWindow limits the attestations in flight while the cluster is overloaded. Without it,
// the nodes would begin all of them and finish none in time. It is in one of these states:
//
//	open      There is no limit, so a slot's attestations never wait.
//	limited   Requests beyond the limit wait. The limit follows the answers like TCP's congestion
//	          window: a slow one cuts it to half or less, at most once per round trip, and fast
//	          ones raise it.
//	shedding  The same, but only as many requests wait as may be in flight, and only for
//	          slowAnswer. The others fail at once.
//
// The transitions are:
//
//	open → limited       An answer is slow, and the proxy has been busy for burstTime.
//	limited → shedding   A request has waited for windowWait in vain.
//	any state → open     For calmTime, no answer was slow and no request found the window full.
type congestionWindow struct {
	mu       sync.Mutex
	inFlight int
	// limit is 0 while the window is open.
	limit    float64
	shedding bool
	// waiting has a channel for each waiting request, oldest first. Closing it admits the request.
	waiting list.List

	busySince, cutAt, overloadedAt time.Time
	// signedAt has the time of the last attestation from each node.
	signedAt map[int64]time.Time
}

// admit waits until an attestation may go to a node. The caller calls release when the request has
// ended.
func (w *congestionWindow) admit(ctx context.Context) (release func(signed bool), err error) {
	place, wait, err := w.enter()
	if err != nil {
		return nil, err
	}
	if place != nil {
		admitted, _ := place.Value.(chan struct{})
		expired := sleep.UnlessCalled(ctx, wait, admitted)
		if w.withdraw(place, admitted, expired) {
			return nil, errOverloaded
		}
	}
	sent := time.Now()
	return func(signed bool) { w.release(sent, signed) }, nil
}

// enter returns the request's place in the queue, or nil if it need not wait, and how long it may
// wait.
func (w *congestionWindow) enter() (place *list.Element, wait time.Duration, err error) {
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
		return nil, 0, nil
	}
	w.overloadedAt = now
	switch {
	case !w.shedding:
		return w.waiting.PushBack(make(chan struct{})), windowWait, nil
	case float64(w.waiting.Len()) < w.limit:
		return w.waiting.PushBack(make(chan struct{})), slowAnswer, nil
	}
	return nil, 0, errOverloaded
}

// slowDown lowers the limit after a slow answer, to the number of requests that the node answers in
// half of slowAnswer.
func (w *congestionWindow) slowDown(now time.Time, took time.Duration) {
	if now.Sub(w.busySince) <= burstTime {
		return
	}
	w.overloadedAt = now
	if now.Sub(w.cutAt) >= took {
		perSecond := float64(w.inFlight) / took.Seconds()
		w.limit = max(perSecond*slowAnswer.Seconds()/2, w.lowestLimit())
		w.cutAt = now
	}
}

// withdraw removes a request from the queue. It returns false if the request has been admitted.
func (w *congestionWindow) withdraw(place *list.Element, admitted <-chan struct{}, expired bool) bool {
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

func (w *congestionWindow) release(sent time.Time, signed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	took := now.Sub(sent)
	if signed && took < slowAnswer/2 && w.limit > 0 {
		w.limit += growth
	}
	if took >= slowAnswer {
		w.slowDown(now, took)
	}
	w.inFlight--
	for w.hasRoom() && w.waiting.Len() > 0 {
		admitted, _ := w.waiting.Remove(w.waiting.Front()).(chan struct{})
		close(admitted)
		w.inFlight++
	}
}

func (w *congestionWindow) hasRoom() bool { return w.limit == 0 || float64(w.inFlight) < w.limit }

func (w *congestionWindow) lowestLimit() float64 {
	if w.shedding {
		return minWindow / 2
	}
	return minWindow
}

func (w *congestionWindow) signedBy(node int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.signedAt == nil {
		w.signedAt = make(map[int64]time.Time)
	}
	w.signedAt[node] = time.Now()
}

// extraTimeFor returns how much longer a slow attestation should wait for this node alone. A node
// that has many attestations in flight and still signs is overloaded, not hung. Sending its
// requests to other nodes too would multiply the load. In the state "shedding", a node does not
// count as hung even if all its requests in flight time out once.
func (w *congestionWindow) extraTimeFor(node int64) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch silent := time.Since(w.signedAt[node]); {
	case w.shedding:
		return 2*totalTime - silent
	case w.limit > 0 && w.inFlight >= minWindow:
		return tryTime - silent
	}
	return 0
}
