package watcher

import (
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// SendResultsTo sets the function that receives the results of each evaluated epoch, and attributes
// them to the pods of shared pools. SendResultsTo must not be called while [Watcher.Run] runs.
func (w *Watcher) SendResultsTo(record func(*results.Epoch)) { w.record = record }

// rootAt returns the root of the last canonical block up to a slot.
func (w *chainWindow) rootAt(slot uint64) (root beaconapi.Bytes32) {
	for _, b := range w.blocks {
		if b.Slot <= slot {
			root = b.Root
		}
	}
	return root
}

// voterSetFor returns the set in v to which the attestation's voters belong: wrongTarget, wrongHead
// or right.
func (w *chainWindow) voterSetFor(a beaconapi.Attestation, v *epochVotes) *beaconapi.Bits {
	switch {
	case a.Data.Target.Root != w.rootAt(v.committees.FirstSlot):
		return &v.wrongTarget
	case a.Data.Head != w.rootAt(uint64(a.Data.Slot)):
		return &v.wrongHead
	}
	return &v.right
}

// conclusiveSlots returns the slots in which at least four fifths of the other validators' votes
// are right. In any other slot, a late block or a reorg can explain a wrong vote.
func (v *epochVotes) conclusiveSlots(ours map[uint64]*fsmpb.Key) map[uint64]bool {
	others := make(map[uint64]results.VoteCounts)
	for id, members := range v.committees.Members {
		counts := others[id.Slot]
		for _, member := range members {
			if index := uint64(member); v.included.Has(index) && ours[index] == nil {
				counts.Add(v.voteOf(index))
			}
		}
		others[id.Slot] = counts
	}
	slots := make(map[uint64]bool)
	for slot, counts := range others {
		slots[slot] = counts.All > 0 && 5*counts.Wrong() <= counts.All
	}
	return slots
}

func (v *epochVotes) voteOf(index uint64) results.Vote {
	switch {
	case v.wrongTarget.Has(index):
		return results.WrongTarget
	case v.wrongHead.Has(index):
		return results.WrongHead
	}
	return results.Right
}

func (t *epochTally) addVote(k *fsmpb.Key, slot uint64, h duty.Holder) {
	if !t.isConclusive[slot] {
		return
	}
	vote := t.voteOf(k.GetValidatorIndex())
	t.AddVote(h, vote)
	if k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED {
		pool := fsm.PoolID(k)
		t.sharedVotes[pool] = append(t.sharedVotes[pool],
			results.KeyVote{Key: (*validator.PublicKey)(k.GetPubkey()), Vote: vote})
	}
}

// hadChainWideLosses reports whether the other validators lost several blocks of the epoch too,
// amounting to at least a quarter of their proposals.
func (r *epochRecord) hadChainWideLosses(ours map[uint64]*fsmpb.Key) bool {
	var included, lost int
	for _, b := range r.blocks {
		if ours[b.Proposer] == nil {
			included++
		}
	}
	for _, d := range r.missedBlocks {
		if ours[uint64(d.Index)] == nil {
			lost++
		}
	}
	return lost > 1 && 4*lost >= included+lost
}

// outcomes says what became of each of our proposals.
func (t *epochTally) outcomes(ours map[uint64]*fsmpb.Key) (list []results.Proposal) {
	chainWideLosses := t.hadChainWideLosses(ours)
	for _, p := range t.inOrder() {
		reorged := slices.ContainsFunc(t.dropped, func(b *beaconapi.Block) bool { return b.Slot == p.Slot })
		outcome := results.Lost
		switch {
		case slices.Contains(t.succeeded, p):
			outcome = results.Landed
		case !p.IsFaultOfPod(), p.Why == duty.WhyBuilder:
			outcome = results.Excused
		case chainWideLosses, reorged:
			outcome = results.Doubtful
		}
		list = append(list, results.Proposal{
			Slot:    p.Slot,
			Key:     validator.PublicKey(ours[p.Index].GetPubkey()),
			Outcome: outcome,
		})
	}
	return list
}
