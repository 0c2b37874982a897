package main

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// This file judges the phase "duties": were all duties signed in time while a majority of the nodes
// was healthy? "The machine" is the computer that runs the test; its stalls can excuse a miss.

const (
	// dutyWindow is how long the signer proxy waits for a signature.
	dutyWindow = 2500 * time.Millisecond
	// The machine counts as stalled if its delays add up to stallLimit. Delays within stallLookback
	// before a duty count too, because they may have triggered an election, and because a node that
	// has stalled lengthens its timeouts for that time.
	stallLimit    = 300 * time.Millisecond
	stallLookback = 2 * time.Second
	// A run must judge at least one in leastJudged of its duties.
	leastJudged = 4
	// At most one duty in mostExcused may be missed while the machine stalls. Otherwise a busy
	// machine would hide any outage.
	mostExcused = 10
	// maxNewLeaders is how often leadership may move while all nodes are slow. A leader cannot know
	// that the other disks are slow too until they have had something to write, and a node notices
	// starvation only at its second stall.
	maxNewLeaders = 2
	// clockFormat formats the times in reports and in faults.log. The nodes' logs use the same
	// clock.
	clockFormat = "15:04:05.000"
)

type span struct{ since, until time.Time }

// overlap returns the time that two spans share. It is negative if there is a gap between them.
func (s span) overlap(other span) time.Duration {
	since := slices.MaxFunc([]time.Time{s.since, other.since}, time.Time.Compare)
	until := slices.MinFunc([]time.Time{s.until, other.until}, time.Time.Compare)
	return until.Sub(since)
}

func (s span) String() string {
	return s.since.UTC().Format(clockFormat) + " to " + s.until.UTC().Format(clockFormat)
}

// dutyRequest is a request of a working pod to its proxy.
type dutyRequest struct {
	name   string
	began  time.Time
	took   time.Duration
	leader int   // the node that had answered the last change when the duty began
	err    error // nil with a signature
}

// refused reports whether the answer was a refusal, which no stall explains.
func (d dutyRequest) refused() bool {
	refusal, is := errors.AsType[*duties.Refused](d.err)
	return is && refusal.Status < http.StatusInternalServerError
}

// impairment is the period from the beginning of a fault until the affected members have recovered.
type impairment struct {
	span
	name    string
	members []int // none if the fault is outside the cluster
	kind    faultKind
}

// slowPeriod is a time in which all nodes were slow.
type slowPeriod struct {
	span
	leaders []string // in the order of their terms
	// leaderless is how long no node answered as the leader.
	leaderless time.Duration
}

// dutyRecord has the evidence for the rule: while a majority of the nodes is healthy, every duty of
// a working pod is signed within dutyWindow.
type dutyRecord struct {
	nodes  int
	stalls *stallMonitor

	mu          sync.Mutex
	duties      []dutyRequest
	impairments []impairment
	slowPeriods []slowPeriod
	// tolerable has the times in which a fault of all members is mild enough that they must sign.
	tolerable      []span
	alarms         []alarm
	attentionLists int // number of lists of attention items that were read
}

func (r *dutyRecord) add(d dutyRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.duties = append(r.duties, d)
}

func (r *dutyRecord) addImpairment(i impairment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.impairments = append(r.impairments, i)
}

func (r *dutyRecord) addTolerable(s span) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tolerable = append(r.tolerable, s)
}

func (r *dutyRecord) addSlowPeriod(s slowPeriod) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.slowPeriods = append(r.slowPeriods, s)
}

// dutyVerdict is the result of a run.
type dutyVerdict struct {
	asked, judged int
	duringFaults  int // judged duties that overlapped a fault
	noMajority    int
	// excused has the duties that were missed while the machine stalled. They are not judged.
	excused     []string
	slowest     dutyRequest // among the judged duties that were signed
	slowPeriods int         // number of judged periods
	violations  []string
	// doubts say why the run proves too little.
	doubts []string
}

// judge returns the verdict so far. It is certain only after all clients and faults have ended.
func (r *dutyRecord) judge() dutyVerdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := dutyVerdict{asked: len(r.duties), violations: r.falseAlarms()}
	slices.SortFunc(r.duties, func(a, b dutyRequest) int { return a.began.Compare(b.began) })
	for _, d := range r.duties {
		r.judgeDuty(d, &v)
	}
	if v.judged == 0 || v.judged*leastJudged < v.asked {
		v.doubts = append(v.doubts,
			fmt.Sprintf("only %d of %d duties could be judged: run for longer, or on a quieter machine",
				v.judged, v.asked))
	}
	if len(v.excused)*mostExcused > v.asked {
		v.doubts = append(v.doubts,
			fmt.Sprintf("%d of %d duties were missed while the machine stalled: run on a quieter machine",
				len(v.excused), v.asked))
	}
	for _, s := range r.slowPeriods {
		// The fault that slowed all nodes is itself one of the active faults.
		if active, _ := r.activeIn(s.span); len(active) > 1 || r.stalls.stalledIn(s.span) >= stallLimit {
			continue
		}
		v.slowPeriods++
		if s.leaderless > s.until.Sub(s.since)*2/3 {
			v.violations = append(v.violations,
				fmt.Sprintf("no leader for %s while all nodes were slow, from %s",
					s.leaderless.Round(time.Millisecond), s.span))
		}
		if len(s.leaders) > 1+maxNewLeaders {
			v.violations = append(v.violations,
				fmt.Sprintf("leadership went round while all nodes were slow, from %s: %s",
					s.span, strings.Join(s.leaders, ", ")))
		}
	}
	return v
}

func (r *dutyRecord) judgeDuty(d dutyRequest, v *dutyVerdict) {
	window := span{d.began, d.began.Add(dutyWindow)}
	active, unhealthy := r.activeIn(window)
	coversWindow := func(s span) bool { return s.overlap(window) == dutyWindow }
	tolerable := len(active) == 1 && slices.ContainsFunc(r.tolerable, coversWindow)
	if unhealthy > minority(r.nodes) && !tolerable {
		v.noMajority++
		return
	}
	if d.err != nil || d.took > dutyWindow {
		stalled := r.stalls.stalledIn(span{d.began.Add(-stallLookback), window.until})
		if stalled >= stallLimit && !d.refused() {
			v.excused = append(v.excused, d.describe(active, stalled))
			return
		}
		v.violations = append(v.violations, "missed duty at "+d.describe(active, stalled))
	}
	v.judged++
	if len(active) > 0 {
		v.duringFaults++
	}
	if d.err == nil && d.took > v.slowest.took {
		v.slowest = d
	}
}

// minority returns how many nodes may be unhealthy.
func minority(nodes int) int { return (nodes - 1) / 2 }

// activeIn returns the faults in a span, and the number of members that were unhealthy at any time
// in it.
func (r *dutyRecord) activeIn(s span) (active []string, unhealthy int) {
	members := map[int]bool{}
	for _, i := range r.impairments {
		if i.overlap(s) < 0 {
			continue
		}
		active = append(active, fmt.Sprintf("%s (%s)", i.name, i.span))
		for _, member := range i.members {
			members[member] = true
		}
	}
	return active, len(members)
}

func (d dutyRequest) describe(active []string, stalled time.Duration) string {
	answer := "a signature"
	if d.err != nil {
		answer = strings.Join(strings.Fields(d.err.Error()), " ")
	}
	if len(active) == 0 {
		active = []string{"none"}
	}
	return fmt.Sprintf("%s: %s; last leader %s; faults: %s; machine stalled for %s; after %s the proxy answered: %s",
		d.began.UTC().Format(clockFormat), d.name, faults.NodeName(d.leader),
		strings.Join(active, ", "), stalled.Round(time.Millisecond),
		d.took.Round(time.Millisecond), answer)
}

func (v dutyVerdict) figures() string {
	text := fmt.Sprintf("%d of %d duties judged, %d of them during faults; the slowest signature took %s, at %s\n"+
		"  leadership judged in %d periods in which all nodes were slow\n"+
		"  not judged: %d duties without a healthy majority, %d that were missed while the machine stalled",
		v.judged, v.asked, v.duringFaults, v.slowest.took.Round(time.Millisecond),
		v.slowest.began.UTC().Format(clockFormat), v.slowPeriods, v.noMajority, len(v.excused))
	return strings.Join(append([]string{text}, limitViolations(v.excused)...), "\n    ")
}
