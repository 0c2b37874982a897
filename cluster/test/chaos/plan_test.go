package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func someProgram() program {
	return program{
		nodes:      3,
		duration:   10 * time.Minute,
		gap:        2 * time.Second,
		seed:       7,
		disks:      true,
		kubernetes: "script",
	}
}

// comparablePlan returns the comparable parts of a plan.
func comparablePlan(plan []plannedFault) (list []string) {
	for _, s := range plan {
		list = append(list, s.String())
	}
	return list
}

func TestSameSeedSamePlan(t *testing.T) {
	t.Parallel()
	p := someProgram()
	again := plan(p, kinds())
	require.Equal(t, comparablePlan(plan(p, kinds())), comparablePlan(again))
	q := p
	q.seed++
	require.NotEqual(t, comparablePlan(plan(p, kinds())), comparablePlan(plan(q, kinds())))
}

func TestPlanLimitsConcurrentFaults(t *testing.T) {
	t.Parallel()
	list := plan(someProgram(), kinds())
	seen := map[string]int{}
	together := 0
	var last time.Duration
	for i, s := range list {
		require.Equal(t, i+1, s.number)
		require.GreaterOrEqual(t, s.at, last)
		require.Less(t, s.at, 10*time.Minute)
		require.GreaterOrEqual(t, s.duration, s.kind.shortest)
		require.LessOrEqual(t, s.duration, s.kind.longest)
		last = s.at
		seen[s.kind.name]++
		on := 0
		for _, other := range list[:i] {
			if other.at+other.duration > s.at {
				on++
			}
		}
		require.Less(t, on, maxOverlap, "not more at a time")
		if on > 0 {
			together++
		}
	}
	for _, k := range kinds() {
		require.Positive(t, seen[k.name], "%s in ten minutes", k.name)
	}
	require.Greater(t, together, len(list)/3, "many overlap")
}

func TestFaultKindsAreParsed(t *testing.T) {
	t.Parallel()
	p, err := parse([]string{"--nodes", "5", "--seed", "3", "--duration", "15m", "--only", "kill,pause"})
	require.NoError(t, err)
	require.Equal(t, 5, p.nodes)
	require.Len(t, p.kinds(), 2)
	for _, args := range [][]string{{"--nodes", "4"}, {"--duration", "0s"}, {"--gap", "-1s"}, {"--only", "flood"}} {
		_, err := parse(args)
		require.ErrorIs(t, err, errUsage, "%v", args)
	}
}

// A diverging node logs the divergence as its last error.
func TestNodeExitReasonIsItsLastError(t *testing.T) {
	t.Parallel()
	reason := lastError("    level=ERROR msg=before\n    keysteward: " +
		"log entry 7: this node differs from the others\n    level=INFO msg=other\n")
	require.Equal(t, "keysteward: log entry 7: this node differs from the others", reason)
	require.True(t, matchesErrorPattern(reason))
	require.False(t, matchesErrorPattern("keysteward: write the log: no space left on device"))
}

// A member has one fault at a time, and only one member at a time loses its disk.
func TestMemberHasOneFaultAtATime(t *testing.T) {
	t.Parallel()
	s := &testCluster{count: 3}
	x := newInjector(s, &observations{}, nil)
	x.seen.leader.Store(1)
	named := func(name string) plannedFault {
		return plannedFault{kind: program{only: name}.kinds()[0]}
	}
	kill := named("kill")
	replace := named("empty-disk")
	part := named("disconnect-pair")
	roll := named("rolling-restart")
	kill.leader = true
	first, ok := x.claim(kill)
	require.True(t, ok)
	require.Equal(t, 1, first, "the leader")
	second, ok := x.claim(replace)
	require.True(t, ok)
	require.Equal(t, 0, second)
	_, ok = x.claim(replace)
	require.False(t, ok, "one disk at a time")
	_, ok = x.claim(roll)
	require.False(t, ok)
	_, ok = x.claim(part)
	require.True(t, ok, "links are nobody's")
	require.False(t, s.reserve(1))
	require.True(t, s.reserve(2))
	_, ok = x.claim(kill)
	require.False(t, ok, "all have faults")
	s.unreserve(2)
	x.release(replace, second, true)
	x.release(kill, first, true)
	_, ok = x.claim(roll)
	require.True(t, ok)
	_, ok = x.claim(kill)
	require.False(t, ok, "all are restarted")
	x.release(roll, 0, true)
	lost, ok := x.claim(replace)
	require.True(t, ok)
	x.release(replace, lost, false)
	_, ok = x.claim(replace)
	require.False(t, ok, "it does not vote again yet, so no other disk may be lost")
}

func TestPlanOfDutiesSparesMajority(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		p := someProgram()
		p.nodes = nodes
		p.phase = phaseDuties
		p.duration = 2 * time.Hour
		list := plan(p, p.kinds())
		seen := map[string]bool{}
		most := 0
		for i, s := range list {
			seen[s.kind.name] = true
			unhealthy := len(s.kind.members(s.member, nodes))
			earlier := 0
			if i > 0 {
				require.GreaterOrEqual(t, s.at-list[i-1].at, dutyWindow)
			}
			for _, other := range list[:i] {
				if other.at+other.duration+recoveryTime > s.at {
					earlier += len(other.kind.members(other.member, nodes))
				}
			}
			if s.kind.scope == everyone {
				require.Zero(t, earlier, "%s", s)
				continue
			}
			most = max(most, earlier+unhealthy)
		}
		require.Equal(t, minority(nodes), most)
		require.Len(t, seen, len(dutyKinds()))
	}
}

func TestFaultsThatNeedRootAreLeftOutAndNamed(t *testing.T) {
	t.Parallel()
	p := someProgram()
	p.phase = phaseDuties
	require.Equal(t, "none", p.describeSkippedFaults())
	p.disks = false
	require.Equal(t, "frozen-disk (needs root on Linux), slow-disk (needs root on Linux)", p.describeSkippedFaults())
	for _, s := range plan(p, p.kinds()) {
		require.False(t, s.kind.loops, "%s", s)
	}
}
