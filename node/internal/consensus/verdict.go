package consensus

import (
	"slices"
	"time"
)

// This file answers one question: would the leader decide this node's request in time? A follower's
// answer is its verdict. The limits grow with the node's patience, a factor that rises under
// overload (backoff.go). The methods of [failureDetector] in this file must be called with its
// mutex held.

// verdict says whether a follower considers the leader down, and why.
type verdict string

const (
	healthy verdict = "well"
	// refusing means that the leader's port refuses connections.
	refusing verdict = "refusing"
	// silent means that answers to probes, or heartbeats, have stopped.
	silent verdict = "silent"
	// slow means that answers or heartbeats are repeatedly late, or that the leader's writes are
	// slow.
	slow verdict = "slow"
	// stalled means that the leader has entries waiting, which are neither committed nor arriving
	// at this node (progress.go).
	stalled verdict = "stalled"
	// servingMinority means that the leader serves this node, but not a majority.
	servingMinority verdict = "serving a minority"
	// abandoned means that a majority has found the leader down.
	abandoned verdict = "abandoned"
)

// lateWindow is how long a delay is remembered, in heartbeat timeouts.
const lateWindow = 4

// arrivals times messages that should arrive several times per heartbeat timeout. Its times are
// readings of the clock [processorWaits.now].
type arrivals struct {
	last time.Duration
	// stalled is the value of [processorWaits.stalled] at the last message.
	stalled time.Duration
	// gaps holds the recent gaps that lasted at least half a timeout.
	gaps []gap
}

// gap is an interval without a message. ownStalls is how long this process was stalled during that
// interval.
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

// lateAfter returns the gap after which a message counts as late, whichever node has caused the
// delay. It is longer on a node that lacks processor time.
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

// verdict returns healthy unless the leader is down and this node could help another leader to do
// better.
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

// fastWriteThreshold returns the limit for this node's own writes. The node blames the leader for
// being slow only if its own writes stay below this limit.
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

// isFitSuccessor reports whether a voter that would replace the leader passes the checks that the
// leader has to pass.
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
