package duty

// RecentDuties has a validator's results in the 64 epochs up to Epoch. The lowest bit of each set
// stands for Epoch. Members of different versions exchange it.
type RecentDuties struct {
	Epoch        uint64 `json:"epoch"`
	Attested     uint64 `json:"attested"`
	Missed       uint64 `json:"missed"`
	Proposed     uint64 `json:"proposed"`
	MissedBlocks uint64 `json:"missedBlocks"`
	LostPayloads uint64 `json:"lostPayloads,omitempty"`
}

// withEpoch returns the results after duties of an epoch were added.
func (r RecentDuties) withEpoch(epoch uint64, c Counts) RecentDuties {
	if epoch < r.Epoch {
		r = RecentDuties{}
	}
	add := func(set uint64, n int64) uint64 {
		set <<= epoch - r.Epoch
		if n > 0 {
			set |= 1
		}
		return set
	}
	return RecentDuties{
		Epoch: epoch, Attested: add(r.Attested, c.Attested), Missed: add(r.Missed, c.MissedAttestations),
		Proposed: add(r.Proposed, c.Proposed), MissedBlocks: add(r.MissedBlocks, c.MissedProposals),
		LostPayloads: add(r.LostPayloads, c.LostPayloads),
	}
}
