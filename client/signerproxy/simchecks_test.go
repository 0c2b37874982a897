package signerproxy

import (
	"slices"

	"github.com/keysteward/keysteward/fsm"
)

// isRecent reports whether a slot is in the present epoch or the one before.
func (s *simulation) isRecent(slot uint64) bool { return slot/simSlots+1 >= s.slot/simSlots }

func (p *simPod) isGiven(key string) bool {
	p.reporter.mu.Lock()
	defer p.reporter.mu.Unlock()
	return slices.Contains(p.reporter.share.Keys, key)
}

// checkRemoval checks that another pod does the duties of a key that is removed from a working pod.
func (s *simulation) checkRemoval(p *simPod, key string) {
	s.logf("%s loses %.8s", p.id.GetName(), key)
	if !s.asks(p) || p.paused || !slices.Contains(s.active, key) {
		return
	}
	syncs := p.client.keys[key].synced+1 >= s.slot
	covers := func(other *simPod) bool {
		k := other.client.keys[key]
		// The leader cannot know yet of a pod that was killed, or whose client has stopped, within
		// the last two slots.
		justHit := other.stopped+2 >= s.slot && other.client.down
		attests := k != nil && !other.ended && s.isRecent(k.attested)
		serves := attests && k.proposesFrom <= s.nextBlock && (!syncs || s.isRecent(k.synced))
		return other != p && (justHit || serves)
	}
	if !slices.ContainsFunc(s.pods, covers) {
		s.failf("key %.8s is removed from %s before it is covered", key, p.id.GetName())
	}
}

// checkUnserved compares the leader's count with the clients. The leader needs time to notice that
// a pod has stopped working. Such a pod may or may not count, which gives a range.
func (h *history) checkUnserved() {
	coverage := h.leader.Coverage()
	if len(coverage) == 0 {
		return
	}
	least := 0
	most := 0
	for _, key := range h.active {
		holders := slices.DeleteFunc(slices.Clone(h.pods), func(p *simPod) bool { return p.client.keys[key] == nil })
		if !slices.ContainsFunc(holders, h.surelyWorks) {
			most++
		}
		if !slices.ContainsFunc(holders, h.mayWork) {
			least++
		}
	}
	// The leader needs two slots to notice that a client has stopped.
	if slices.ContainsFunc(h.pods, func(p *simPod) bool { return p.stopped+2 >= h.slot }) {
		least = 0
	}
	if least > 0 {
		h.seen.unserved.Add(1)
	}
	if n := coverage[0].Unserved; n < least || n > most {
		h.failf("the leader counts %d unserved keys, and not %d to %d", n, least, most)
	}
}

// surelyWorks is true for a pod without a fault that has lately attested. A new leader sees that
// only by the keys that it still has.
func (h *history) surelyWorks(p *simPod) bool {
	known := p.attested > h.leaderSince
	for _, k := range p.client.keys {
		known = known || h.isRecent(k.attested)
	}
	return known && h.asks(p) && !p.paused && p.attested > p.disturbed && h.isRecent(p.attested)
}

// mayWork is false for a pod that has never attested, is paused, or has stopped. It is also false
// for one that has not attested for longer than the leader may take to notice: two epochs with a
// key that this leader saw it use, and else five.
func (h *history) mayWork(p *simPod) bool {
	if p.ended || p.client.down {
		return false
	}
	since := max(p.attested, h.leaderSince)
	used := false
	for key, k := range p.client.keys {
		if slices.Contains(h.active, key) && k.attested > h.leaderSince {
			used = true
		}
	}
	if used {
		return !p.paused && h.slot <= since-since%simSlots+2*simSlots+1
	}
	for _, k := range p.client.keys {
		since = max(since, k.added)
	}
	return !p.paused && p.attested > 0 && h.slot <= since-since%simSlots+5*simSlots+1
}

// checkRecoveries checks that a pod counts again within three epochs of the end of its last fault.
// A client cannot be that quick if it has only just been given its keys.
func (h *history) checkRecoveries() {
	for _, p := range h.staying() {
		state := fsm.PoolPodState(h.state.View().PoolPod(p.id))
		if state == "failed" && p.disturbed+1 == h.slot {
			h.seen.recoveries.Add(1)
		}
		if h.slot != p.disturbed+3*simSlots || !h.hasSettledKey(p) {
			continue
		}
		if reason := p.reporter.notReady(); state != "ready" || reason != "" {
			h.failf("%s is %s three epochs after its last fault: %s", p.id.GetName(), state, reason)
		}
	}
}

// hasSettledKey is false if the client has active keys, but got all of them too late to use them
// for a whole epoch.
func (h *history) hasSettledKey(p *simPod) bool {
	active := 0
	for key, k := range p.client.keys {
		if !slices.Contains(h.active, key) {
			continue
		}
		if k.attestsFrom+2*simSlots <= h.slot {
			return true
		}
		active++
	}
	return active == 0
}
