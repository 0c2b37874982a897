package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	maxOverlap = 3 // faults at a time
	// recoveryTime is how long the plan of the phase "duties" gives a node to become healthy after
	// a fault.
	recoveryTime = 2 * time.Second
	// rejoinTime is added to recoveryTime for a member that has lost its disk.
	rejoinTime = 25 * time.Second
)

type plannedFault struct {
	number   int // from 1
	kind     faultKind
	at       time.Duration // since the start of the plan
	duration time.Duration
	leader   bool   // affects the leader at that time
	member   int    // target otherwise, from 0; the next member if this one has a fault
	seed     uint64 // seed of its details
}

// plan draws faults as a Poisson process, so that some overlap.
func plan(p program, kinds []faultKind) []plannedFault {
	r := rand.New(rand.NewPCG(p.seed, 1)) //nolint:gosec // not a secret
	kinds = slices.DeleteFunc(slices.Clone(kinds), func(k faultKind) bool { return p.missingRequirement(k) != "" })
	weight := 0
	for _, k := range kinds {
		weight += k.weight
	}
	if p.phase == phaseDuties && weight > 0 {
		return planMinority(p, r, kinds, weight)
	}
	var list []plannedFault
	var ends []time.Duration // of active faults
	for at := time.Duration(0); weight > 0; {
		at += time.Duration(r.ExpFloat64() * float64(p.gap))
		ends = slices.DeleteFunc(ends, func(end time.Duration) bool { return end <= at })
		if len(ends) >= maxOverlap {
			at = slices.Min(ends)
			continue
		}
		if at >= p.duration {
			return list
		}
		s := drawFault(r, pick(kinds, r.IntN(weight)), p.nodes)
		s.number = len(list) + 1
		s.at = at
		list = append(list, s)
		ends = append(ends, at+s.duration)
	}
	return nil
}

// planMinority delays each fault until only a minority of the members has a fault, so that most
// duties can be judged. A fault of all members overlaps with no other. No two faults begin within
// the window of one duty: no timeout is short enough to replace one leader after another in that
// time.
func planMinority(p program, r *rand.Rand, kinds []faultKind, weight int) (list []plannedFault) {
	// free has one slot for each member that may be unhealthy. A slot holds the time at which its
	// last fault is over and the member has recovered.
	free := make([]time.Duration, minority(p.nodes))
	for earliest := time.Duration(0); ; {
		s := drawFault(r, pick(kinds, r.IntN(weight)), p.nodes)
		slices.Sort(free)
		taken := free[:min(len(free), len(s.kind.members(s.member, p.nodes)))]
		for _, end := range taken {
			earliest = max(earliest, end)
		}
		s.number = len(list) + 1
		s.at = earliest + time.Duration(r.ExpFloat64()*float64(p.gap/4))
		if s.at >= p.duration {
			return list
		}
		list = append(list, s)
		end := s.at + s.duration + s.kind.lingers + recoveryTime
		if s.kind.scope == disk {
			end += rejoinTime
		}
		for i := range taken {
			taken[i] = end
		}
		earliest = s.at + dutyWindow
		if s.kind.scope == everyone {
			earliest = end
		}
	}
}

func drawFault(r *rand.Rand, k faultKind, nodes int) plannedFault {
	s := plannedFault{kind: k, member: r.IntN(nodes), seed: r.Uint64()}
	s.duration = k.shortest + time.Duration(r.Int64N(int64(k.longest-k.shortest)+1))
	s.leader = r.IntN(10) < k.leaders
	return s
}

func pick(kinds []faultKind, at int) faultKind {
	for _, k := range kinds {
		at -= k.weight
		if at < 0 {
			return k
		}
	}
	return kinds[len(kinds)-1]
}

func (s plannedFault) String() string {
	target := fmt.Sprintf("n%d", s.member+1)
	if s.leader {
		target = "the leader"
	}
	return fmt.Sprintf("%s %s after %s for %s",
		s.kind.name, target, s.at.Round(time.Millisecond), s.duration.Round(time.Millisecond))
}
