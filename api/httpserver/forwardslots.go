package httpserver

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
)

const (
	// maxForwarded is how many requests a follower forwards at once. Each takes one of the 1,024
	// connections of the leader's Raft port, which replication and signing need too.
	maxForwarded = 128
	// slotTimeout is how long a request waits for a free slot.
	slotTimeout = 5 * time.Second
)

// forwardSlots limits the requests that are forwarded at once. Long polls may use at most half of
// the slots, so that waiting pods cannot block lease renewals. A quarter is reserved for the
// cluster's operators, so that pods cannot block a request to pause signing.
type forwardSlots struct {
	all, ordinary, longPolls chan struct{}
}

func newForwardSlots(maxConnections int) forwardSlots {
	n := min(maxForwarded, max(4, maxConnections/4)) // A low open-file limit means fewer slots.
	return forwardSlots{
		all:       make(chan struct{}, n),
		ordinary:  make(chan struct{}, n*3/4),
		longPolls: make(chan struct{}, n/2),
	}
}

// acquire takes a slot. If all slots for long polls are taken, it removes the request's wait
// parameter, so that the leader answers at once.
func (s forwardSlots) acquire(c *Call) (release func(), err error) {
	var taken []chan struct{}
	release = func() {
		for _, slots := range taken {
			<-slots
		}
	}
	if c.Query.Has(waitParam) {
		select {
		case s.longPolls <- struct{}{}:
			taken = append(taken, s.longPolls)
		default:
			c.Query.Del(waitParam)
			c.Request().URL.RawQuery = c.Query.Encode()
		}
	}
	needed := []chan struct{}{s.ordinary, s.all}
	if c.operatesCluster() && !c.Query.Has(waitParam) {
		needed = []chan struct{}{s.all}
	}
	ctx, cancel := context.WithTimeout(c.Context(), slotTimeout)
	defer cancel()
	for _, slots := range needed {
		select {
		case slots <- struct{}{}:
			taken = append(taken, slots)
		case <-ctx.Done():
			release()
			return nil, problem.New(problem.Overloaded,
				"this node is already forwarding %d requests: "+
					"try again later, or send the request to the leader", cap(slots))
		}
	}
	return release, nil
}

// operatesCluster reports whether the caller is an operator or admin without limits.
func (c *Call) operatesCluster() bool {
	return slices.Contains(access.Changers.Roles, c.Caller.Role) && !c.Caller.Limited()
}
