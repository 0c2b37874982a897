package consensus

import (
	"slices"
	"time"
)

// This file answers one question: would the leader decide this node's request in time? The methods of [watch] in it need its mutex.

// verdict says why the leader is down for one follower.
type verdict string

const (
	well verdict = "well"
	// refusing means that the leader's port refuses connections.
	refusing verdict = "refusing"
	// silent means that answers to probes, or heartbeats, have stopped.
	silent verdict = "silent"
	// slow means that they are late repeatedly, or that the leader's writes are slow.
	slow verdict = "slow"
	// stalled means that the leader's entries wait, and neither are committed nor arrive here (progress.go).
	stalled verdict = "stalled"
	// servingFew means that the leader serves this node, but no majority.
	servingFew verdict = "serving a minority"
	// abandoned means that a majority has found the leader down.
	abandoned verdict = "abandoned"
)

// lateWindow is how long a delay is remembered, in heartbeat timeouts.
const lateWindow = 4

// arrivals times messages that should come several times in a heartbeat timeout. Its times are those of [processorWaits.now].
type arrivals struct {
	last time.Duration
	// stalled is the value of [processorWaits.stalled] at the last message.
	stalled time.Duration
	// gaps has the recent intervals of at least half a timeout.
	gaps []gap
}

// gap is an interval without a message. ownStalls is how long this node did not run in it.
type gap struct{ ended, length, ownStalls time.Duration }

func (w *watch) noteArrival(a *arrivals) {
	now := w.now()
	stalled := w.raft.processor.stalled()
	a.gaps = slices.DeleteFunc(a.gaps, func(g gap) bool { return now-g.ended >= maxPatience*lateWindow*w.timeout })
	if length := now - a.last; length >= w.timeout/2 {
		a.gaps = append(a.gaps, gap{ended: now, length: length, ownStalls: stalled - a.stalled})
	}
	a.last = now
	a.stalled = stalled
}

// delays counts the late messages within lateWindow.
func (w *watch) delays(a *arrivals) (n int) {
	since := w.now() - lateWindow*w.patiently(w.timeout)
	for _, g := range a.gaps {
		if g.ended > since && w.isLate(g) {
			n++
		}
	}
	return n
}

// isLate reports whether a gap reaches lateAfter, or lasts a timeout (times the patience) even without this node's own stalls.
func (w *watch) isLate(g gap) bool {
	return g.length >= w.lateAfter() || g.length-g.ownStalls >= w.patiently(w.timeout)
}

// lateAfter is the time from which a message is late, whoever has caused the delay. It is longer on a node that lacks processor time.
func (w *watch) lateAfter() time.Duration {
	if w.raft.Starved() {
		return w.silentAfter()
	}
	return w.silentAfter() / 2
}

// slowWrite does not grow with patience, because a signing request can wait for six writes in a row.
func (w *watch) slowWrite() time.Duration { return w.timeout / 2 }

func (w *watch) silentAfter() time.Duration {
	if w.raft.Starved() {
		return max(w.patiently(w.timeout), 2*w.timeout)
	}
	return w.patiently(w.timeout)
}

func (w *watch) leaderSilence() time.Duration {
	return w.now() - min(w.leader.answers.last, w.leader.heartbeats.last)
}

func (w *watch) leaderDelays() int {
	return max(w.delays(&w.leader.answers), w.delays(&w.leader.heartbeats))
}

// symptom returns what this node sees of the leader, whether or not an election would help.
func (w *watch) symptom() verdict {
	switch {
	case !w.leader.refusedSince.IsZero():
		return refusing
	case w.leaderSilence() >= w.silentAfter():
		return silent
	case w.leaderDelays() >= 2, w.leader.health.disk.perWrite() >= w.slowWrite():
		return slow
	case w.withoutProgress() >= w.stalledAfter():
		return stalled
	}
	return well
}

// verdict is well unless the leader is down and this node could help another one to do better.
func (w *watch) verdict() verdict {
	seen := w.symptom()
	mayBeOwnDisk := seen == slow || seen == stalled
	switch {
	case w.leader.term == 0, w.raft.waits.delay().pending >= w.silentAfter():
		return well
	case w.hasAbandoned() && seen != refusing:
		return abandoned
	case mayBeOwnDisk && !w.raft.waits.provedFaster(w.fastWrite()):
		return well
	case seen == well && w.servesFew():
		return servingFew
	}
	return seen
}

func (w *watch) servesFew() bool {
	lasting := w.now()-w.leader.servedMajority >= 2*w.silentAfter()
	return lasting && w.raft.waits.slowestLately() < w.fastWrite()
}

// fastWrite is the time that this node's writes must stay below, if it is to hold slowness against the leader.
func (w *watch) fastWrite() time.Duration {
	return max(w.timeout, w.leader.health.disk.perWrite()) / 2
}

// doubts reports whether the leader is halfway to being down.
func (w *watch) doubts() bool {
	overdue := w.leaderSilence() >= w.silentAfter()/2
	return overdue || w.looksSlow() || w.symptom() != well || w.hasAbandoned()
}

func (w *watch) looksSlow() bool {
	halfStalled := w.withoutProgress() >= w.stalledAfter()/2
	return halfStalled || w.leaderDelays() > 0 || w.leader.health.disk.perWrite() >= w.slowWrite()/2
}

// passes applies the test of the leader to a voter that would replace it.
func (w *watch) passes(p *probed) bool {
	if p == nil || !p.answered || !p.refusedSince.IsZero() {
		return false
	}
	// Any member that answers is better than no leader, but only a prompt one is better than a slow leader.
	if w.verdict() == slow && w.delays(&p.answers) > 0 {
		return false
	}
	return w.now()-p.answers.last < w.silentAfter() && p.health.disk.pending < w.silentAfter()
}
