package shares

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/internal/results"
)

// A block is lost if it was signed but never reached the chain. A pod whose last block was lost
// delays its next request for a block, so that another pod with the same key can propose instead.

const (
	// twinWait is the longest time that a pod's request to sign a block waits for the same request
	// of a twin, which is another pod with the same key.
	twinWait = 500 * time.Millisecond
	// waitDeadlineInSlot is the time into the slot at which all waiting ends. From the Gloas fork
	// on, attesters need the block after 3 seconds.
	waitDeadlineInSlot = 2 * time.Second
)

// TimeToSpare returns how long a request could wait for the block of another pod. If the result is
// positive, the caller asks [Shares.LetsTwinGoFirst] on the leader. The result is positive at most
// once for each pod and slot, so that no pod can flood the leader.
func (s *Shares) TimeToSpare(r *Request) time.Duration {
	if r.Kind != Block {
		return 0
	}
	view := s.cfg.View()
	m := view.PoolPod(r.Pod)
	if m == nil || view.PoolByID(m.GetPool()).GetSettings().GetCopies() < 2 {
		return 0
	}
	left := s.timeOf(r.Slot).Add(waitDeadlineInSlot).Sub(s.cfg.Now())
	if left <= 0 || !s.isFirstOfSlot(r) {
		return 0
	}
	return min(left, twinWait)
}

// LetsTwinGoFirst reports whether a request for a block should wait, because the pod's last block
// was lost and another pod can be expected to propose. It is true only on the leader, and only once
// for each pod and slot.
func (s *Shares) LetsTwinGoFirst(r *Request) bool {
	t := s.tracker.Load()
	if t == nil {
		return false
	}
	goingLast := *t.goingLast.Load()
	if !goingLast[podIDOf(r.Pod)] {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.pods[podIDOf(r.Pod)]
	if p == nil || !p.results.GoesLast || p.waitedIn == r.Slot {
		return false
	}
	p.waitedIn = r.Slot
	view := t.session.View()
	// The pod does not find itself, because no pod goes before itself.
	for id, twin := range t.pods {
		if !twin.keys[r.Key].servesIn(t.epochOf(r.Slot)) || !results.GoesBefore(&twin.results, &p.results) {
			continue
		}
		if _, state := t.stateOf(view, view.PoolPod(id.proto())); state.May().BeAwaited {
			return true
		}
	}
	return false
}
