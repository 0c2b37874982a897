package node

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// canElect holds an election for each voter that is not down, and reports whether any wins.
func canElect(s Status, down []string) bool {
	voters := slices.DeleteFunc(slices.Clone(s.Peers), func(p Peer) bool { return !p.Voter })
	isCut := func(from, to string) bool { return slices.Contains(s.BrokenLinks, BrokenLink{From: from, To: to}) }
	isUp := func(p Peer) bool {
		return !p.Silent && !p.DiskHangs && !isCut(s.LeaderID, p.ID) && !slices.Contains(down, p.ID)
	}
	for _, candidate := range voters {
		votes := 0
		for _, v := range voters {
			if isUp(v) && !isCut(candidate.ID, v.ID) && !isCut(v.ID, candidate.ID) {
				votes++
			}
		}
		if isUp(candidate) && !candidate.Sealed && 2*votes > len(voters) {
			return true
		}
	}
	return false
}

// survives tries every way in which up to this many more of the members can fail.
func survives(s Status, down []string, members []Peer, failures int) bool {
	if !canElect(s, down) {
		return false
	}
	for i := 0; failures > 0 && i < len(members); i++ {
		if !survives(s, append(slices.Clone(down), members[i].ID), members[i+1:], failures-1) {
			return false
		}
	}
	return true
}

func drawStatus(t *rapid.T) (s Status) {
	rarely := func(what string) bool { return rapid.IntRange(0, 11).Draw(t, what) == 7 }
	size := rapid.IntRange(1, 9).Draw(t, "members")
	for i := range size {
		s.Peers = append(s.Peers, Peer{
			ID: fmt.Sprint("n", i), Voter: !rarely("non-voting"), Silent: rarely("silent"), DiskHangs: rarely("hangs"),
			Sealed: rapid.IntRange(0, 3).Draw(t, "sealed") == 2,
		})
	}
	member := rapid.SampledFrom(s.Peers)
	if rapid.Bool().Draw(t, "has a leader") {
		s.LeaderID = member.Draw(t, "leader").ID
	}
	for range rapid.IntRange(0, 2*size).Draw(t, "broken links") {
		link := BrokenLink{From: member.Draw(t, "from").ID, To: member.Draw(t, "to").ID}
		if link.From != link.To {
			s.BrokenLinks = append(s.BrokenLinks, link)
		}
	}
	return s
}

func TestToleranceAgreesWithTryingAllFailures(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			s := drawStatus(t)
			stopsAt := 0
			for survives(s, nil, s.Peers, stopsAt) {
				stopsAt++
			}
			require.Equal(t, stopsAt, s.FailuresToStop())
			require.Equal(t, max(0, stopsAt-1), s.FailureTolerance())
		}
	})
}

func TestBrokenLinksCountOnlyForReportingVoters(t *testing.T) {
	t.Parallel()
	members := []Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: true}, {ID: "joining"}}
	both := []BrokenLink{{From: "b", To: "c"}, {From: "c", To: "b"}}
	for name, test := range map[string]struct {
		reaches map[string]string
		want    []BrokenLink
	}{
		"a joining member": {
			map[string]string{"a": "a,b,c", "b": "b,a,c", "c": "c,a,b", "joining": "joining"}, nil,
		},
		"a dead member":           {map[string]string{"a": "a,b", "b": "b,a"}, nil},
		"followers of 0.10.0":     {map[string]string{"a": "a,b,c", "b": "", "c": ""}, nil},
		"separated followers":     {map[string]string{"a": "a,b,c", "b": "b,a", "c": "c,a"}, both},
		"one of them of 0.10.0":   {map[string]string{"a": "a,b,c", "b": "b,a", "c": ""}, both[:1]},
		"as one of them sees it":  {map[string]string{"a": "a,b,c", "b": "b,a"}, both[:1]},
		"with a leader of 0.10.0": {map[string]string{"a": "", "b": "b,a"}, nil},
	} {
		require.Equal(t, test.want, FindBrokenLinks(members, "a", test.reaches), name)
	}
}
