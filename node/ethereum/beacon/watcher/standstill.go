package watcher

import (
	"fmt"
	"slices"
	"time"
)

// Standstill describes a chain without recent blocks: all usable beacon nodes say that they are
// synced, but none has a block of the last epoch. Such a chain cannot show whether a key is active.
// Beacon nodes that are all stuck look the same.
type Standstill struct {
	// Head is the highest slot with a block. It is 0 if the chain has only its genesis.
	Head uint64 `json:"head"`
	// Overdue is false before genesis and in the first epoch, when it is too early to expect
	// blocks.
	Overdue bool `json:"overdue,omitempty"`
}

// String implements fmt.Stringer.
func (s *Standstill) String() string {
	if s.Head == 0 {
		return "the chain has no blocks yet"
	}
	return fmt.Sprintf("the chain has no blocks after slot %d", s.Head)
}

// standstillOf evaluates the heads that the beacon nodes have reported in one slot. It returns nil
// if the chain has recent blocks, or if no node has answered. It also returns nil on a public
// network, where old heads mean that the beacon nodes are stuck.
func (w *Watcher) standstillOf(heads []uint64, now time.Time) *Standstill {
	if len(heads) == 0 || !w.mayWaitForOurKeys() {
		return nil
	}
	s := &Standstill{Head: slices.Max(heads)}
	s.Overdue = s.Head+w.clock.PerEpoch < w.clock.SlotAt(now)
	if s.Head > 0 && !s.Overdue {
		return nil
	}
	return s
}
