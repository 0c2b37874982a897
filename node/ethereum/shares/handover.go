package shares

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// handover decides which keys a pod must keep after they were reassigned, because the new pods have
// not taken over yet.
type handover struct {
	view   *fsm.View
	table  *assignmentTable
	member *fsmpb.PoolPod
	epoch  uint64
	// healthy has an entry for each pod in assignmentTable.ready. The entry is nil if that pod
	// cannot take over keys.
	healthy []*podRecord
	// syncKeysLeft is how many more keys the pod may keep solely because it signs sync messages
	// with them. Without a limit, a compromised pod could keep every key that it ever had, by
	// requesting sync messages for all of them.
	syncKeysLeft int
}

// syncCommitteeSize is the largest number of validators that sign sync messages at a time.
const syncCommitteeSize = 512

func (t *podTracker) newHandover(view *fsm.View, table *assignmentTable, m *fsmpb.PoolPod, now time.Time) *handover {
	h := &handover{
		view: view, table: table, member: m, epoch: t.epochAt(now), healthy: make([]*podRecord, len(table.ready)),
		syncKeysLeft: min(maxKeysOf(m), syncCommitteeSize),
	}
	// A new leader lets no pod take over keys yet, because it must first learn which pods sign sync
	// messages.
	if now.Sub(t.began) < minSilence+t.slot {
		return h
	}
	// A leaving pod needs only one successor, which must not be worse at proposing.
	_, own := t.stateOf(view, m)
	needsProposer := !isReady(m) && own.May().Replace
	for i, other := range table.ready {
		if p, state := t.stateOf(view, other); state.May().TakeKeys && (!needsProposer || state.May().Replace) {
			h.healthy[i] = p
		}
	}
	return h
}

// firstProposalEpoch returns the first epoch that begins after a client has looked up the validator
// of a key that it loaded at the given time.
func (t *podTracker) firstProposalEpoch(loaded time.Time) uint64 {
	return t.epochAt(loaded.Add(lookupSlots*t.slot)) + 1
}

// mustKeep reports whether the pod must keep a reassigned key: the pod may still sign with it, and
// the new pods do not yet perform all its duties.
func (h *handover) mustKeep(key validator.PublicKey, own *podKey) bool {
	if h.view.RefuseSigner(h.member.GetPod(), key[:]) != nil {
		return false
	}
	if !h.covered(key, false) {
		return true
	}
	if !own.syncsIn(h.epoch) || h.covered(key, true) {
		return false
	}
	h.syncKeysLeft--
	return h.syncKeysLeft >= 0
}

// covered reports whether the pods to which a key is now assigned have taken over its duties.
// Normally all of them must have done so. If the key's previous pod is leaving, one is enough. Sync
// messages count as a duty only if withSync is set.
func (h *handover) covered(key validator.PublicKey, withSync bool) bool {
	responsible := h.table.responsiblePods(key)
	covering := 0
	for _, position := range responsible {
		if other := h.healthy[position]; other != nil && h.covers(other.keys[key], key, withSync) {
			covering++
		}
	}
	return covering > 0 && (covering == len(responsible) || !isReady(h.member))
}

// covers reports whether another pod has taken over a key's duties. Normally that pod must have
// attested with the key, and must have had it when the epoch began.
//
// Having loaded the key proves little, because a validator client can do that even with a wrong
// beacon node. Loading is enough in two cases, in which no attestation can be expected: the key is
// inactive, or it is paused and its previous pod is leaving.
func (h *handover) covers(other *podKey, key validator.PublicKey, withSync bool) bool {
	if other.servesIn(h.epoch) {
		return other.syncsIn(h.epoch) || !withSync
	}
	if !other.isLoaded() {
		return false
	}
	expected := duty.OfKey(h.view, key[:])
	return !expected.IsActive() || (!isReady(h.member) && !expected.IsDue())
}
