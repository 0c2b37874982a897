package shares

import (
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// settleTime is how long no pod must have changed before a large pool is divided again. It is shorter than the time between two
// reports, so a pod that joins alone gets its keys with its second report.
const settleTime = 750 * time.Millisecond

// podChanges follows the changes of pods since the keys were divided, so that pods that join together cause one division.
type podChanges struct {
	mu   sync.Mutex
	next fsm.Changes
	// first and last are the times at which changes were noticed.
	first, last time.Time
}

// settledAt returns when the keys should be divided again: settleTime after the last change, but at most limit after the first.
func (c *podChanges) settledAt(view func() *fsm.View, now time.Time, limit time.Duration) (at time.Time, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next.Happened() {
		c.next = view().WatchPoolPods()
		c.last = now
		if c.first.IsZero() {
			c.first = now
		}
	}
	wait := min(c.last.Sub(c.first)+settleTime, limit)
	return c.first.Add(wait), !c.first.IsZero()
}
