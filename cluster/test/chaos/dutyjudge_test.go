package main

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
)

var errNoSigner = errors.New("500: no signer answered")

// second returns the time of a run that began at noon.
func second(n float64) time.Time {
	return time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC).Add(time.Duration(n * float64(time.Second)))
}

func during(since, until float64, members ...int) impairment {
	return impairment{span: span{second(since), second(until)}, name: "#1 a fault", members: members}
}

// quietRecord has nine signed duties, long before all faults.
func quietRecord(nodes int) *dutyRecord {
	return &dutyRecord{
		nodes:  nodes,
		stalls: &stallMonitor{},
		duties: slices.Repeat([]dutyRequest{{began: second(0), took: time.Millisecond}}, 9),
	}
}

func TestMissedDutiesAreViolationsUnlessExcused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes                           int
		faults                          []impairment
		stalls                          []span
		violations, noMajority, excused int
	}{
		"no fault":                     {nodes: 3, violations: 1},
		"a fault begins in the window": {nodes: 3, faults: []impairment{during(11, 20, 0)}, violations: 1},
		"two faults of one member": {
			nodes:      3,
			faults:     []impairment{during(5, 20, 0), during(9, 11, 0)},
			violations: 1,
		},
		"an outside service hangs too": {
			nodes:      3,
			faults:     []impairment{during(5, 20, 0), during(5, 20)},
			violations: 1,
		},
		"two of five": {
			nodes:      5,
			faults:     []impairment{during(5, 20, 0), during(5, 20, 1)},
			violations: 1,
		},
		"a second fault after the window": {
			nodes:      3,
			faults:     []impairment{during(5, 20, 0), during(12.6, 20, 1)},
			violations: 1,
		},
		"a second fault in the window": {
			nodes:      3,
			faults:     []impairment{during(5, 20, 0), during(12.4, 20, 1)},
			noMajority: 1,
		},
		"one member after another": {
			nodes:      3,
			faults:     []impairment{during(5, 10.5, 0), during(12, 20, 1)},
			noMajority: 1,
		},
		"three of five":       {nodes: 5, faults: []impairment{during(5, 20, 0, 1, 2)}, noMajority: 1},
		"a short stall":       {nodes: 3, stalls: []span{{second(11), second(11.2)}}, violations: 1},
		"a stall long before": {nodes: 3, stalls: []span{{second(5), second(8)}}, violations: 1},
		"stalls add up": {
			nodes:   3,
			stalls:  []span{{second(9.5), second(9.7)}, {second(11), second(11.2)}},
			excused: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := quietRecord(c.nodes)
			r.impairments = c.faults
			r.stalls.stalls = c.stalls
			r.add(dutyRequest{began: second(10), took: dutyWindow, err: errNoSigner})
			v := r.judge()
			require.Len(t, v.violations, c.violations)
			require.Len(t, v.excused, c.excused)
			require.Equal(t, c.noMajority, v.noMajority)
			require.Equal(t, 9+c.violations, v.judged)
		})
	}
}

func TestViolationNamesTimeNodeFaultAndAnswer(t *testing.T) {
	t.Parallel()
	r := quietRecord(3)
	r.addImpairment(during(9, 15, 1))
	r.add(dutyRequest{name: "block of slot 7", began: second(10), took: dutyWindow, leader: 1, err: errNoSigner})
	require.Equal(t, []string{"missed duty at 12:00:10.000: block of slot 7; last leader n2; " +
		"faults: #1 a fault (12:00:09.000 to 12:00:15.000); machine stalled for 0s; " +
		"after 2.5s the proxy answered: 500: no signer answered"}, r.judge().violations)
}

func TestLateSignatureIsViolation(t *testing.T) {
	t.Parallel()
	r := quietRecord(3)
	r.add(dutyRequest{began: second(10), took: dutyWindow})
	require.Empty(t, r.judge().violations)
	r.add(dutyRequest{began: second(20), took: dutyWindow + time.Millisecond})
	v := r.judge()
	require.Len(t, v.violations, 1)
	require.Contains(t, v.figures(),
		"11 of 11 duties judged, 0 of them during faults; the slowest signature took 2.501s, at 12:00:20.000")
}

func TestRunThatJudgesTooFewDutiesHasNoVerdict(t *testing.T) {
	t.Parallel()
	require.Len(t, (&dutyRecord{nodes: 3}).judge().doubts, 1)
	r := quietRecord(3)
	r.addImpairment(during(5, 20, 0, 1))
	for range 9 * (leastJudged - 1) {
		r.add(dutyRequest{began: second(10)})
	}
	require.Empty(t, r.judge().doubts)
	r.add(dutyRequest{began: second(10)})
	require.Len(t, r.judge().doubts, 1)
	require.Contains(t, r.judge().doubts[0], "only 9 of 37 duties")
	require.Empty(t, r.judge().violations)
}

func TestStallsExcuseNoRefusalAndNoLongOutage(t *testing.T) {
	t.Parallel()
	r := quietRecord(3)
	r.stalls.addStall(span{second(5), second(20)})
	r.add(dutyRequest{began: second(10), err: &duties.Refused{Status: http.StatusInternalServerError}})
	require.Empty(t, r.judge().violations)
	r.add(dutyRequest{began: second(11), err: &duties.Refused{Status: http.StatusPreconditionFailed}})
	require.Len(t, r.judge().violations, 1)
	r.add(dutyRequest{began: second(12), err: errNoSigner})
	require.Contains(t, r.judge().doubts,
		"2 of 12 duties were missed while the machine stalled: run on a quieter machine")
}

func TestLeadershipChurnIsAViolationIfAllAreSlow(t *testing.T) {
	t.Parallel()
	r := quietRecord(3)
	r.addImpairment(during(10, 21, 0, 1, 2))
	r.addSlowPeriod(slowPeriod{span{second(10), second(20)}, []string{"n1", "n2", "n3"}, time.Second})
	require.Empty(t, r.judge().violations)
	r.slowPeriods[0].leaders = append(r.slowPeriods[0].leaders, "n1")
	require.Len(t, r.judge().violations, 1)
	r.slowPeriods[0].leaderless = 8 * time.Second
	require.Len(t, r.judge().violations, 2)
	r.addImpairment(during(5, 11, 0))
	require.Empty(t, r.judge().violations, "another fault can explain it")
}

func TestDutiesAreJudgedWhileAFaultOfAllNodesIsTolerable(t *testing.T) {
	t.Parallel()
	r := quietRecord(3)
	r.addImpairment(during(5, 25, 0, 1, 2))
	r.addTolerable(span{second(10), second(20)})
	r.add(dutyRequest{began: second(9.9), err: errNoSigner})
	r.add(dutyRequest{began: second(17.6), err: errNoSigner})
	require.Empty(t, r.judge().violations)
	r.add(dutyRequest{began: second(10), err: errNoSigner})
	require.Len(t, r.judge().violations, 1)
	r.addImpairment(during(3, 11, 1))
	require.Empty(t, r.judge().violations, "another fault can explain it")
}
