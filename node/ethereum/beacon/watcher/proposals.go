package watcher

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// Streak counts the latest proposals of a pool that have all failed: the block was missed, or its
// payload was lost. Failures that are no pod's fault neither extend nor end a streak.
type Streak struct {
	Count int       `json:"count"`
	Last  time.Time `json:"last"`
	// Landed counts the successes since the last failure.
	Landed int `json:"landed,omitempty"`
}

// recoveryBlocks is the number of successes in a row after which a pool has recovered.
const recoveryBlocks = 5

// IsFaultOfPod reports whether a failed proposal counts against the validator clients of its pool.
func (p Proposal) IsFaultOfPod() bool { return !duty.IsExcuse(p.Why) && p.Why != duty.WhyUnassigned }

// proposalTally has the proposals of one epoch, by their result. A mispaid proposal is also in
// succeeded.
type proposalTally struct {
	succeeded, missed, withoutPayload, mispaid []Proposal
}

func (t *epochTally) addProposals(ctx context.Context, c *beaconapi.Client, keys map[uint64]*fsmpb.Key) {
	for _, b := range t.blocks {
		if k := keys[b.Proposer]; k != nil && t.IsOurs(k, b.Slot) {
			t.addBlock(ctx, c, k, b)
		}
	}
	for _, d := range t.missedBlocks {
		slot := uint64(d.Slot)
		if k := keys[uint64(d.Index)]; k != nil && t.IsOurs(k, slot) {
			holder := t.Count(k, slot, duty.Counts{MissedProposals: 1})
			missed := t.w.proposal(k, holder, slot)
			missed.Why = t.WhyNoBlock(k, slot)
			t.missed = append(t.missed, missed)
		}
	}
}

func (t *epochTally) addBlock(ctx context.Context, c *beaconapi.Client, k *fsmpb.Key, b *beaconapi.Block) {
	holder := t.Count(k, b.Slot, duty.Counts{Proposed: 1})
	p := t.w.proposal(k, holder, b.Slot)
	if t.w.chain.lostPayload(b) {
		t.Count(k, b.Slot, duty.Counts{LostPayloads: 1})
		if b.Bid.Builder != beaconapi.SelfBuilt {
			p.Why = duty.WhyBuilder
		}
		t.withoutPayload = append(t.withoutPayload, p)
		return
	}
	t.succeeded = append(t.succeeded, p)
	var owed owedFees
	owed.accepted, owed.uncertain = t.FeeRecipients(k, b.Slot)
	v := t.w.paymentOf(ctx, c, b, owed)
	if v.result == paidAsOwed && t.w.chain.mayBeUnpaid(b, t.committees) {
		v.result = paymentUnknown
	}
	switch v.result {
	case paidAsOwed:
	case paymentUnknown:
		t.Count(k, b.Slot, duty.Counts{PaymentUnknown: 1})
	case paidElsewhere:
		t.Count(k, b.Slot, duty.Counts{PaidElsewhere: 1})
		p.PaidTo = v.paidTo.String()
		if v.paidBy != nil {
			p.PaidBy = v.paidBy.String()
		}
		if len(owed.accepted) > 0 {
			p.OwedTo = owed.accepted[0].String()
		}
		t.mispaid = append(t.mispaid, p)
	}
}

func (t *proposalTally) inOrder() []Proposal {
	all := slices.Concat(t.succeeded, t.missed, t.withoutPayload)
	slices.SortFunc(all, func(a, b Proposal) int { return cmp.Compare(a.Slot, b.Slot) })
	return all
}

// streaksAfter returns the streaks of the pools after this epoch, given the streaks before the
// epoch.
func (t *proposalTally) streaksAfter(before map[string]Streak) map[string]Streak {
	streaks := make(map[string]Streak, len(before))
	maps.Copy(streaks, before)
	for _, p := range t.inOrder() {
		streak, failing := streaks[p.Pool]
		switch succeeded := slices.Contains(t.succeeded, p); {
		case succeeded && failing && streak.Landed+1 < recoveryBlocks:
			streaks[p.Pool] = Streak{Last: streak.Last, Landed: streak.Landed + 1}
		case succeeded:
			delete(streaks, p.Pool)
		case p.IsFaultOfPod():
			streaks[p.Pool] = Streak{Count: streak.Count + 1, Last: p.At}
		}
	}
	for len(streaks) > maxProposals {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(streaks)), func(a, b string) int {
			return streaks[a].Last.Compare(streaks[b].Last)
		})
		delete(streaks, oldest)
	}
	return streaks
}
