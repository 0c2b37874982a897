package consensus

import (
	"slices"
	"time"
)

// This file answers one question: would the leader decide this node's request in time? The methods
// of [failureDetector] in it need its mutex.

// verdict says why the leader is down for one follower.
type verdict string

const (
	healthy verdict = "well"
	// refusing means that the leader's port refuses connections.
	refusing verdict = "refusing"
	// silent means that answers to probes, or heartbeats, have stopped.
	silent verdict = "silent"
	// slow means that they are late repeatedly, or that the leader's writes are slow.
	slow verdict = "slow"
	// stalled means that the leader's entries wait, and neither are committed nor arrive here
	// (progress.go).
	stalled verdict = "stalled"
	// servingMinority means that the leader serves this node, but no majority.
	servingMinority verdict = "serving a minority"
	// abandoned means that a majority has found the leader down.
	abandoned verdict = "abandoned"
)

// lateWindow is how long a delay is remembered, in heartbeat timeouts.
const lateWindow = 4

// arrivals times messages that should come several times in a heartbeat timeout. Its times are
// those of [processorWaits.now].
type arrivals struct {
	last time.Duration
	// stalled is the value of [processorWaits.stalled] at the last message.
	stalled time.Duration
	// gaps has the recent intervals of at least half a timeout.
	gaps []gap
}

// gap is an interval without a message. ownStalls is how long this node did not run in it.
type gap struct{ ended, length, ownStalls time.Duration }

func (d *failureDetector) noteArrival(a *arrivals) {
	now := d.now()
	stalled := d.raft.processor.stalled()
	a.gaps = slices.DeleteFunc(a.gaps, func(g gap) bool { return now-g.ended >= maxPatience*lateWindow*d.timeout })
	if length := now - a.last; length >= d.timeout/2 {
		a.gaps = append(a.gaps, gap{ended: now, length: length, ownStalls: stalled - a.stalled})
	}
	a.last = now
	a.stalled = stalled
}

// countDelays counts the late messages within lateWindow.
func (d *failureDetector) countDelays(a *arrivals) (n int) {
	since := d.now() - lateWindow*d.scaleByPatience(d.timeout)
	for _, g := range a.gaps {
		if g.ended > since && d.isLate(g) {
			n++
		}
	}
	return n
}

// isLate reports whether a gap reaches lateAfter, or lasts a timeout (times the patience) even
// without this node's own stalls.
func (d *failureDetector) isLate(g gap) bool {
	return g.length >= d.lateAfter() || g.length-g.ownStalls >= d.scaleByPatience(d.timeout)
}

// lateAfter is the time from which a message is late, whoever has caused the delay. It is longer on
// a node that lacks processor time.
func (d *failureDetector) lateAfter() time.Duration {
	if d.raft.Starved() {
		return d.silentAfter()
	}
	return d.silentAfter() / 2
}

// slowWriteThreshold does not grow with patience, because a signing request can wait for six writes
// in a row.
func (d *failureDetector) slowWriteThreshold() time.Duration { return d.timeout / 2 }

func (d *failureDetector) silentAfter() time.Duration {
	if d.raft.Starved() {
		return max(d.scaleByPatience(d.timeout), 2*d.timeout)
	}
	return d.scaleByPatience(d.timeout)
}

func (d *failureDetector) leaderSilence() time.Duration {
	return d.now() - min(d.leader.answers.last, d.leader.heartbeats.last)
}

func (d *failureDetector) leaderDelays() int {
	return max(d.countDelays(&d.leader.answers), d.countDelays(&d.leader.heartbeats))
}

// symptom returns what this node sees of the leader, whether or not an election would help.
func (d *failureDetector) symptom() verdict {
	switch {
	case !d.leader.refusedSince.IsZero():
		return refusing
	case d.leaderSilence() >= d.silentAfter():
		return silent
	case d.leaderDelays() >= 2, d.leader.health.disk.perWrite() >= d.slowWriteThreshold():
		return slow
	case d.withoutProgress() >= d.stalledAfter():
		return stalled
	}
	return healthy
}

// verdict is healthy unless the leader is down and this node could help another one to do better.
func (d *failureDetector) verdict() verdict {
	seen := d.symptom()
	mayBeOwnDisk := seen == slow || seen == stalled
	switch {
	case d.leader.term == 0, d.raft.waits.delay().pending >= d.silentAfter():
		return healthy
	case d.hasAbandoned() && seen != refusing:
		return abandoned
	case mayBeOwnDisk && !d.raft.waits.provedFaster(d.fastWriteThreshold()):
		return healthy
	case seen == healthy && d.servesMinority():
		return servingMinority
	}
	return seen
}

func (d *failureDetector) servesMinority() bool {
	lasting := d.now()-d.leader.servedMajority >= 2*d.silentAfter()
	return lasting && d.raft.waits.slowestRecentWrite() < d.fastWriteThreshold()
}

// fastWriteThreshold is the time that this node's writes must stay below, if it is to hold slowness
// against the leader.
func (d *failureDetector) fastWriteThreshold() time.Duration {
	return max(d.timeout, d.leader.health.disk.perWrite()) / 2
}

// doubts reports whether the leader is halfway to being down.
func (d *failureDetector) doubts() bool {
	overdue := d.leaderSilence() >= d.silentAfter()/2
	return overdue || d.mayBeSlow() || d.symptom() != healthy || d.hasAbandoned()
}

func (d *failureDetector) mayBeSlow() bool {
	halfStalled := d.withoutProgress() >= d.stalledAfter()/2
	return halfStalled || d.leaderDelays() > 0 || d.leader.health.disk.perWrite() >= d.slowWriteThreshold()/2
}

// isFitSuccessor applies the test of the leader to a voter that would replace it.
func (d *failureDetector) isFitSuccessor(p *probeState) bool {
	if p == nil || !p.answered || !p.refusedSince.IsZero() {
		return false
	}
	// Any member that answers is better than no leader, but only a prompt one is better than a slow
	// leader.
	if d.verdict() == slow && d.countDelays(&p.answers) > 0 {
		return false
	}
	return d.now()-p.answers.last < d.silentAfter() && p.health.disk.pending < d.silentAfter()
}
