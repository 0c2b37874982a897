package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const maxOverlap = 3 // faults at a time

type plannedFault struct {
	number   int // from 1
	kind     kind
	at       time.Duration // since the start of the plan
	duration time.Duration
	leader   bool   // affects the leader at that time
	member   int    // else this member, from 0, or the next one if it has a fault already
	draw     uint64 // seed of its details
}

// plan draws faults as a Poisson process, so that some overlap.
func plan(p program, kinds []kind) []plannedFault {
	r := rand.New(rand.NewPCG(p.seed, 1)) //nolint:gosec // not a secret
	kinds = slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool {
		return k.clouds && p.kubernetes == "" || k.disks && !p.disks
	})
	weight := 0
	for _, k := range kinds {
		weight += k.weight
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
		s := plannedFault{number: len(list) + 1, kind: pick(kinds, r.IntN(weight)), at: at, member: r.IntN(p.nodes), draw: r.Uint64()}
		s.duration = s.kind.shortest + time.Duration(r.Int64N(int64(s.kind.longest-s.kind.shortest)+1))
		s.leader = r.IntN(10) < s.kind.leaders
		list = append(list, s)
		ends = append(ends, at+s.duration)
	}
	return nil
}

func pick(kinds []kind, at int) kind {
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
	return fmt.Sprintf("%s %s after %s for %s", s.kind.name, target, s.at.Round(time.Millisecond), s.duration.Round(time.Millisecond))
}
