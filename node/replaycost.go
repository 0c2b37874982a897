package node

import (
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// minReplayBudget keeps a node with a small state from writing snapshots all the time.
	minReplayBudget = 500 * time.Millisecond
	// entryReadTime is roughly what a replay spends on an entry before it applies it.
	entryReadTime = 10 * time.Microsecond
)

// replayCost estimates how long a restart would take to apply the log again, from how long that took the first time. A snapshot is
// due when that is as long as the last snapshot took to read or to encode. So a restart takes at most about twice as long as it
// must, and snapshots cost about as much processor time as the commands, whichever commands they are.
type replayCost struct {
	// due is signaled by each entry beyond the budget.
	due chan struct{}

	mu sync.Mutex
	// total is the cost of all entries so far, and dueAt the total at which the next snapshot is due.
	total, dueAt time.Duration
}

func newReplayCost() *replayCost {
	c := &replayCost{due: make(chan struct{}, 1)}
	c.noteSnapshot(0, 0)
	return c
}

func (c *replayCost) noteEntry(took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total += took + entryReadTime
	c.signalIfDue()
}

func (c *replayCost) soFar() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total
}

// noteSnapshot notes a snapshot that was written or read. covered is the result of soFar at its last entry.
func (c *replayCost) noteSnapshot(covered, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	budget := max(took, minReplayBudget)
	// All members apply the same entries. If they wrote their snapshots together, every majority would be slow.
	c.dueAt = covered + budget - rand.N(budget/4) //nolint:gosec // it is no secret
	select {
	case <-c.due:
	default:
	}
	c.signalIfDue()
}

func (c *replayCost) signalIfDue() {
	if c.total < c.dueAt {
		return
	}
	select {
	case c.due <- struct{}{}:
	default:
	}
}
