package consensus

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file has what only a cluster with members of version 0.5.0 or older needs. Those send no
// probes and no verdicts. A follower of such a version checks only heartbeats, and a leader checks
// its own disk.

// These markers are used like those of prevote.go.
const (
	// doubtAddress marks the question "is the leader of this term late for you too?".
	doubtAddress = "doubts-the-leader"
	// testWriteAddress marks a leader's question "is your disk fast?".
	testWriteAddress = "asks-for-a-test-write"
)

// verdictOfReleased finds out the verdict of a voter that has answered a pre-vote without one.
func (d *failureDetector) verdictOfReleased(ctx context.Context, voter raft.Server, term uint64, granted bool) verdict {
	if granted {
		return refusing // It may also have abandoned the leader, but it does not say that.
	}
	if a, _ := d.raft.send(ctx, voter, d.raft.markedRequest(doubtAddress, term)); a.Granted {
		return silent
	}
	return healthy
}

// probeFirstRelease probes a member of version 0.1.0, which closes connections of the term
// protocol, with pre-votes for term 0. It returns when one fails, or if the member should know that
// protocol.
func (d *failureDetector) probeFirstRelease(ctx context.Context, p *probeState) {
	for ; ctx.Err() == nil; _ = sleep.For(ctx, d.timeout/4) {
		asking, cancel := context.WithTimeout(ctx, renewAfter*d.timeout)
		a, answered := d.raft.send(asking, p.server, d.raft.markedRequest(doubtAddress, 0))
		cancel()
		if _, isNewer := verdictIn(a); isNewer || !answered {
			return
		}
		d.noteAnswer(p, health{})
	}
}

// releasedCanReplace reports whether a majority without this leader has fast disks, and needs to be
// told because it has a member that does not probe.
func (r *Raft) releasedCanReplace(ctx context.Context, term uint64) bool {
	voters, quorum := r.otherVoters("")
	if !slices.ContainsFunc(voters, r.cfg.Host.IsUnsealed) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.HeartbeatTimeout/2)
	defer cancel()
	answers := make(chan raft.RequestPreVoteResponse, len(voters))
	for _, s := range voters {
		go func() {
			a, _ := r.send(ctx, s, r.markedRequest(testWriteAddress, term))
			answers <- a
		}()
	}
	fast := 0
	anyReleased := false
	for range voters {
		if a := <-answers; a.Granted {
			_, probes := verdictIn(a)
			anyReleased = anyReleased || !probes
			fast++
		}
		if fast >= quorum && anyReleased {
			return true
		}
	}
	return false
}

func (r *Raft) queueTestWrite(rpc raft.RPC) {
	select {
	case r.testWrites <- rpc:
	default: // The previous test write has not ended.
		respond(rpc, healthy, false)
	}
}

// answerTestWrites answers a leader's questions about this node's disk, one at a time, until the
// context ends.
func (r *Raft) answerTestWrites(ctx context.Context) {
	limit := r.cfg.HeartbeatTimeout / 2
	for {
		select {
		case <-ctx.Done():
			return
		case rpc := <-r.testWrites:
			if r.waits.needsTest(limit) {
				_ = r.timedLog.TestWrite() // The log store reports any error.
			}
			respond(rpc, healthy, r.waits.provedFaster(limit))
		}
	}
}
