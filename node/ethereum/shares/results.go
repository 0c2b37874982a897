package shares

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Results is the leader's record of which signatures one pod has asked for, and of which of these
// messages reached the chain.
type Results = results.Record

const (
	// rememberedEpochs is how long a pod's requests wait to be compared with the chain. It is the
	// number of bits in podKey.signedVotes.
	rememberedEpochs = 8
	// votesPerLock is how many votes (attestations) are counted before reports and duties get the
	// tracker's lock again.
	votesPerLock = 1000
)

// blockRequest is a request for a block that was either signed, or refused because another pod was
// faster.
type blockRequest struct {
	key    validator.PublicKey
	signed bool
}

// RecordChain adds an epoch of the chain to the pods' results. It does nothing unless this node
// leads.
func (s *Shares) RecordChain(e *results.Epoch) {
	if s == nil {
		return
	}
	t := s.tracker.Load()
	if t == nil {
		return
	}
	votes := map[*podRecord]results.VoteCounts{}
	for pool, table := range s.recentTables() {
		for chunk := range slices.Chunk(e.Votes[pool], votesPerLock) {
			t.countVotes(table, e.Number, chunk, votes)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.Number < t.chainNext || e.Number+rememberedEpochs <= t.epochAt(t.cfg.Now()) {
		return
	}
	t.chainNext = e.Number + 1
	t.changes++
	for _, proposal := range e.Proposals {
		t.copiesOf(proposal).Add(proposal, t.timeOf(proposal.Slot))
	}
	last := map[podID]bool{}
	for id, p := range t.pods {
		p.results.AddVotes(votes[p])
		p.results.AddSync(p.countSync(e))
		if p.results.GoesLast {
			last[id] = true
		}
	}
	t.goingLast.Store(&last)
}

// countVotes counts each vote for the pods that got its signature.
func (t *podTracker) countVotes(
	table *assignmentTable, epoch uint64, votes []results.KeyVote, counts map[*podRecord]results.VoteCounts,
) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, v := range votes {
		for _, m := range table.ownersOf(*v.Key) {
			if p := t.pods[podIDOf(m.GetPod())]; p != nil && p.keys[*v.Key].gotVoteSigned(epoch) {
				sum := counts[p]
				sum.Add(v.Vote)
				counts[p] = sum
			}
		}
	}
}

func (t *podTracker) copiesOf(proposal results.Proposal) (c results.Copies) {
	for _, p := range t.pods {
		switch asked := p.blocks[proposal.Slot]; {
		case asked.key == proposal.Key && asked.signed:
			c.Signed = append(c.Signed, &p.results)
		case asked.key == proposal.Key:
			c.LostRace = append(c.LostRace, &p.results)
		case p.owesDuties(p.keys[proposal.Key], t.epochOf(proposal.Slot)):
			c.DidNotAsk = append(c.DidNotAsk, &p.results)
		}
	}
	return c
}

// owesDuties reports whether the pod had to do all duties of the key in an epoch, and the leader
// would have learned of the pod's requests for them.
func (p *podRecord) owesDuties(k *podKey, epoch uint64) bool {
	return k != nil && k.assigned && max(p.steadyFrom, k.dueFrom, k.proposesFrom) <= epoch
}

func (p *podRecord) countSync(e *results.Epoch) (due, asked int64) {
	for _, key := range e.Synced {
		k := p.keys[key]
		if !p.owesDuties(k, e.Number) {
			continue
		}
		due++
		if k.syncsIn(e.Number + 1) {
			asked++
		}
	}
	return due, asked
}

// endEpoch evaluates the pod's work in an epoch that has just ended. It uses only the pod's
// requests, not the chain.
func (t *podTracker) endEpoch(view *fsm.View, p *podRecord, epoch uint64, othersWorked bool) {
	if p.endEpoch(view, epoch, othersWorked) {
		p.results.Fail(t.cfg.GenesisTime.Add(time.Duration(epoch) * t.epoch)) //nolint:gosec // the present
	}
	p.countKeys(view, epoch)
	maps.DeleteFunc(p.blocks, func(slot uint64, _ blockRequest) bool {
		return t.epochOf(slot)+rememberedEpochs <= epoch
	})
}

func (p *podRecord) countKeys(view *fsm.View, epoch uint64) {
	var inUse, unused int64
	for key, k := range p.keys {
		switch {
		case k.attestsIn(epoch + 1):
			inUse++
		case !k.assigned, !duty.OfKey(view, key[:]).IsDue():
			k.unusedEpochs = 0
		case p.owesDuties(k, epoch) && duty.AttestedSince(view, key[:], epoch):
			k.unusedEpochs = min(k.unusedEpochs+1, startEpochs)
		}
		if k.isUnused() {
			unused++
		}
	}
	p.results.KeysInUse = &inUse
	p.results.KeysUnused = unused
}
