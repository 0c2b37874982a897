package results

import (
	"slices"
	"time"
)

// lossMemory is how long a single lost block counts against a pod. The attention item about the
// loss lasts equally long.
const lossMemory = time.Hour

// Copies groups the pods that had the key of a proposal by what they did. Signed can have several
// pods, because all pods that ask for the same block get the signature.
type Copies struct {
	Signed, LostRace, DidNotAsk []*Record
}

// Add adds a proposal, whose slot began at the given time, to the records.
func (c Copies) Add(p Proposal, at time.Time) {
	asked := slices.Concat(c.Signed, c.LostRace)
	for _, r := range asked {
		r.BlocksDue++
		r.BlocksAsked++
		r.SkippedBlocks = 0
	}
	for _, r := range c.Signed {
		r.BlocksSigned++
		if p.Outcome == Lost || p.Outcome == Doubtful {
			r.recordLoss(p, at)
		}
	}
	unreported := p.Outcome == Landed && len(c.Signed) == 0
	if p.Outcome == Excused || p.Outcome == Doubtful || unreported {
		return
	}
	for _, r := range c.DidNotAsk {
		r.BlocksDue++
		if len(c.Signed) > 0 {
			r.SkippedBlocks++
		}
	}
	if p.Outcome == Landed {
		c.recordIncluded()
	}
}

func (c Copies) recordIncluded() {
	// An included block does not clear a pod's losses if a twin (another pod with the key) got the
	// signature too and has no loss, because that twin may have published the block.
	provesNothing := slices.ContainsFunc(c.Signed, func(r *Record) bool { return !r.GoesLast && r.inARow.Count == 0 })
	for _, r := range c.Signed {
		r.BlocksLanded++
		if !provesNothing {
			r.forgetLosses()
		}
	}
}

func (r *Record) recordLoss(p Proposal, at time.Time) {
	if at.Before(r.pausedAt) {
		return
	}
	r.GoesLast = true
	r.lostAt = at
	if p.Outcome == Doubtful {
		return
	}
	if r.inARow.Count == 0 {
		r.inARow.First = at
	}
	r.inARow.Count++
	r.inARow.Last = at
	r.inARow.LastSlot = p.Slot
	r.Lost = r.inARow
}

func (r *Record) forgetLosses() {
	r.GoesLast = false
	r.Lost = Losses{}
	r.inARow = Losses{}
}

// Expire ends the effects of a single loss after lossMemory. They must expire, because a pod whose
// requests go last gets no block with which it could clear the loss.
func Expire(r *Record, now time.Time) {
	if r.Lost.areRepeated() {
		return
	}
	if now.Sub(r.Lost.Last) > lossMemory {
		r.Lost = Losses{}
	}
	if now.Sub(r.lostAt) > lossMemory {
		r.GoesLast = false
	}
}

// GoesBefore reports whether a's block is preferred to b's. If both pods have lost a block, the pod
// with the older loss goes first, so they take turns.
func GoesBefore(a, b *Record) bool { return b.GoesLast && (!a.GoesLast || a.lostAt.Before(b.lostAt)) }
