package node

import (
	"math/bits"
	"slices"
)

// FailureTolerance returns how many more voters can fail, whichever they are, before the cluster
// stops. See [Status.FailuresToStop].
func (s Status) FailureTolerance() int { return max(0, s.FailuresToStop()-1) }

// FailuresToStop returns the smallest number of further voters whose failure stops the cluster, or
// 0 if it cannot work as it is. The cluster works while some voter can lead: that voter must be
// unsealed, and must have working links in both directions to a majority, itself included.
//
// A voter has already failed if its disk hangs, or if the leader does not reach it. Only the leader
// knows which members are unreachable, sealed or without a working disk. On other nodes, only
// broken links count.
func (s Status) FailuresToStop() int {
	voters := 0
	unsealed := 0
	var working []Peer
	for _, p := range s.Peers {
		if !p.Voter {
			continue
		}
		voters++
		if p.Silent || p.DiskHangs || s.LinkIsBroken(s.LeaderID, p.ID) {
			continue
		}
		working = append(working, p)
		if !p.Sealed {
			unsealed++
		}
	}
	majority := voters/2 + 1
	// The cluster stops without a majority, and without an unsealed voter.
	least := max(0, min(len(working)-majority+1, unsealed))
	if len(s.BrokenLinks) == 0 || len(working) > maxSearchedVoters {
		return least
	}
	supporters := s.supportersAmong(working)
	for failed := range uint(1) << len(working) {
		if n := bits.OnesCount(failed); n < least && !anyCanLead(supporters, failed, majority) {
			least = n
		}
	}
	return least
}

// maxSearchedVoters bounds the search through all sets of failed voters. Joins end at nine members,
// so only a longer list of initial members can exceed it. Broken links then do not count.
const maxSearchedVoters = 15

// supportersAmong returns, for each voter, the set of voters that could elect it. Bit i of a set
// stands for voters[i]. The set of a sealed voter is empty.
func (s Status) supportersAmong(voters []Peer) []uint {
	sets := make([]uint, len(voters))
	for i, candidate := range voters {
		for j, other := range voters {
			isCut := s.LinkIsBroken(candidate.ID, other.ID) || s.LinkIsBroken(other.ID, candidate.ID)
			if !candidate.Sealed && !isCut {
				sets[i] |= 1 << j
			}
		}
	}
	return sets
}

func anyCanLead(supporters []uint, failed uint, majority int) bool {
	for i, set := range supporters {
		hasFailed := failed&(1<<i) != 0
		if !hasFailed && bits.OnesCount(set&^failed) >= majority {
			return true
		}
	}
	return false
}

// LinkIsBroken reports whether [Status.BrokenLinks] has the link from one voter to another.
func (s Status) LinkIsBroken(from, to string) bool {
	return slices.ContainsFunc(s.BrokenLinks, func(l BrokenLink) bool { return l.From == from && l.To == to })
}
