package httpserver

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
)

// These are the names of the query parameter and the response headers of reads.
const (
	consistencyParam   = "consistency"
	appliedIndexHeader = "X-Keysteward-Applied-Index"
	ageHeader          = "X-Keysteward-Age-Ms"
)

// barrierTimeout is how long a read waits for this node to confirm that it is still the leader.
const barrierTimeout = 10 * time.Second

func (c *Call) selectView(byDefault string) error {
	consistency := byDefault
	if c.Query.Has(consistencyParam) {
		consistency = c.Query.Get(consistencyParam)
	}
	switch consistency {
	case "stale":
		c.readStale()
		return nil
	case "linearizable":
		c.leads()
		if err := c.confirmLeadership(Node.ReadBarrier); err != nil {
			return err
		}
		c.setView(c.Node().View(), 0)
		return nil
	}
	return problem.BadField(consistencyParam, "%s must be linearizable or stale", problem.Quote(consistency))
}

// readStale sets c.View to this node's own state, which may lag behind the leader's. The response
// reports the state's age, which is the time since the last contact with a leader. The age is
// measured before the state is read, so that the state is never older than reported.
func (c *Call) readStale() {
	age := AgeMs(c.Node())
	c.setView(c.Node().View(), age)
}

// AgeMs returns the milliseconds since the node's last contact with a leader, or -1 if there was
// none.
func AgeMs(n Node) int64 {
	if contact := n.LastContact(); contact >= 0 {
		return contact.Milliseconds()
	}
	return -1
}

func (c *Call) setView(view *fsm.View, ageMs int64) {
	c.View = view
	c.AgeMs = ageMs
	h := c.echo.Response().Header()
	h.Set(appliedIndexHeader, strconv.FormatUint(view.Meta().GetAppliedIndex(), 10))
	h.Set(ageHeader, strconv.FormatInt(ageMs, 10))
}

// Barrier confirms that this node is still the leader and that its state is up to date. It gives up
// after barrierTimeout.
func (c *Call) Barrier() error { return c.confirmLeadership(Node.Barrier) }

// ReadBarrier confirms that this node is still the leader and has applied all committed entries. It
// usually adds no log entry. Use [Call.Barrier] instead if the result of the read leads to a
// change.
func (c *Call) ReadBarrier() error { return c.confirmLeadership(Node.ReadBarrier) }

func (c *Call) confirmLeadership(barrier func(Node, context.Context) error) error {
	bounded, cancel := context.WithTimeout(c.Context(), barrierTimeout)
	defer cancel()
	err := barrier(c.Node(), bounded)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return problem.New(problem.NoLeader, "this node could not confirm its leadership within %s", barrierTimeout)
	}
	return err
}
