package results

import (
	"slices"
	"time"
)

// Copies sorts the pods that had the key of a proposal by what they did. Several get the signature if they ask for the same block.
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
	}
	if p.Outcome == Lost || p.Outcome == Doubtful {
		c.sendSignersLast()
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
		c.land()
	} else {
		c.lose(p.Slot, at)
	}
}

func (c Copies) land() {
	// A block does not clear a pod if a twin without a loss may have published it.
	provesNothing := slices.ContainsFunc(c.Signed, func(r *Record) bool { return !r.GoesLast && r.Lost.Count == 0 })
	for _, r := range c.Signed {
		r.BlocksLanded++
		if !provesNothing {
			r.GoesLast = false
			r.Lost = Losses{}
		}
	}
}

func (c Copies) lose(slot uint64, at time.Time) {
	for _, r := range c.Signed {
		if at.Before(r.pausedAt) {
			continue
		}
		if r.Lost.Count == 0 {
			r.Lost.First = at
		}
		r.Lost.Count++
		r.Lost.Last = at
		r.Lost.LastSlot = slot
	}
}

func (c Copies) sendSignersLast() {
	for _, r := range c.Signed {
		r.GoesLast = true
	}
	// Of three copies, the untried one is next. Two broken ones would otherwise take turns forever.
	twins := slices.Concat(c.LostRace, c.DidNotAsk)
	if len(c.Signed) == 0 || slices.ContainsFunc(twins, (*Record).MayGoFirst) {
		return
	}
	for _, r := range twins {
		r.GoesLast = false
	}
}

// MayGoFirst reports whether the pod's block is worth waiting for.
func (r *Record) MayGoFirst() bool { return !r.GoesLast && !r.SkipsBlocks() }
