package httpserver

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
)

// leadershipCheckInterval is how often a node checks that it is still the leader while requests are
// waiting for a state change. All waiting requests share one check.
const leadershipCheckInterval = 250 * time.Millisecond

// heldRequests tracks the held requests. A held request is a long poll: it stays open until the
// state changes.
type heldRequests struct {
	node  Node
	limit int
	// stopping is done when the server shuts down.
	stopping context.Context
	stop     context.CancelFunc

	mu sync.Mutex
	n  int
	// leadership is shared by all held requests. It is nil while there are none.
	leadership *leadershipWatch
}

func newHeldRequests(n Node, limit int) *heldRequests {
	h := &heldRequests{node: n, limit: limit}
	h.stopping, h.stop = context.WithCancel(context.Background())
	return h
}

// leadershipWatch provides a context that is canceled when this node loses its leadership.
type leadershipWatch struct {
	lost context.Context
	stop context.CancelFunc
	done chan struct{}
}

// HoldSlot is one request's place among the limited number of requests that may wait for a state
// change. The request keeps the place between calls of Hold, so it does not lose the place when an
// irrelevant change wakes it up.
type HoldSlot struct {
	holds *heldRequests
	lost  context.Context
}

// HoldSlot returns a [HoldSlot] with which the request can wait for state changes. The caller must
// release it with Leave.
func (c *Call) HoldSlot() *HoldSlot { return &HoldSlot{holds: c.server.holds} }

// Stopping reports whether the server is shutting down. Requests can then no longer wait for
// changes.
func (s *HoldSlot) Stopping() bool { return s.holds.stopping.Err() != nil }

// Hold waits until one of the given changes happens, and then returns true. It returns false if the
// client disconnects, the timeout expires, the server stops, or this node is no longer the leader.
func (s *HoldSlot) Hold(ctx context.Context, changes fsm.Changes, timeout time.Duration) (bool, error) {
	if s.lost == nil {
		lost, err := s.holds.acquire()
		if err != nil {
			return false, err
		}
		s.lost = lost
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	//nolint:contextcheck // lost belongs to the leadership, not to the request
	defer context.AfterFunc(s.lost, cancel)()
	//nolint:contextcheck // stopping belongs to the server
	defer context.AfterFunc(s.holds.stopping, cancel)()
	return changes.Wait(ctx.Done()), nil
}

// Leave releases the slot.
func (s *HoldSlot) Leave() {
	if s.lost != nil {
		s.holds.release()
		s.lost = nil
	}
}

func (h *heldRequests) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.n
}

func (h *heldRequests) acquire() (lost context.Context, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.n >= h.limit {
		return nil, problem.New(problem.Overloaded, "too many requests are waiting (%d): "+
			"repeat the request without wait, or try again later", h.n)
	}
	h.n++
	if h.leadership == nil {
		h.leadership = watchLeadership(h.node)
	}
	return h.leadership.lost, nil
}

// release releases a slot. When the last held request leaves, it stops the leadership watch.
func (h *heldRequests) release() {
	h.mu.Lock()
	h.n--
	watch := h.leadership
	if h.n > 0 {
		watch = nil
	} else {
		h.leadership = nil
	}
	h.mu.Unlock()
	if watch != nil {
		watch.stop()
		<-watch.done
	}
}

func watchLeadership(n Node) *leadershipWatch {
	w := &leadershipWatch{done: make(chan struct{})}
	w.lost, w.stop = context.WithCancel(context.Background())
	began := n.Status()
	go func() {
		defer close(w.done)
		defer w.stop()
		tick := time.NewTicker(leadershipCheckInterval)
		defer tick.Stop()
		for leadsInTerm(n.Status(), began.Term) {
			select {
			case <-w.lost.Done():
				return
			case <-tick.C:
			}
		}
	}()
	return w
}

func leadsInTerm(s node.Status, term uint64) bool { return s.IsLeader && s.Term == term }
