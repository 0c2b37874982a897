package consensus

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file provides compatibility with "old members", which run version 0.5.0 or older. Old
// members send no probes (probe.go) and no verdicts (verdict.go). As a follower, an old member
// checks only heartbeats. As the leader, it checks its own disk.

// These markers are used like the markers in prevote.go.
const (
	// doubtAddress marks the question "is the leader of this term late for you too?".
	doubtAddress = "doubts-the-leader"
	// testWriteAddress marks a leader's question "is your disk fast?".
	testWriteAddress = "asks-for-a-test-write"
)

// verdictOfOldMember determines the verdict of an old member, whose answer to a pre-vote contains
// no verdict.
func (d *failureDetector) verdictOfOldMember(
	ctx context.Context, voter raft.Server, term uint64, granted bool,
) verdict {
	if granted {
		return refusing // Or the voter has abandoned the leader; its answer does not say which.
	}
	if a, _ := d.raft.send(ctx, voter, d.raft.markedRequest(doubtAddress, term)); a.Granted {
		return silent
	}
	return healthy
}

// probeFirstRelease probes a member of version 0.1.0. That version closes connections of the term
// protocol, so pre-votes for term 0 serve as probes instead. probeFirstRelease returns when a
// pre-vote gets no answer, or when the answer comes from a newer version that supports the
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

// oldMembersCanReplace reports whether a majority without this leader has fast disks and includes
// an old member. An old member does not probe, so this leader has to tell that majority to replace
// it.
func (r *Raft) oldMembersCanReplace(ctx context.Context, term uint64) bool {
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
	anyOldMember := false
	for range voters {
		if a := <-answers; a.Granted {
			_, probes := verdictIn(a)
			anyOldMember = anyOldMember || !probes
			fast++
		}
		if fast >= quorum && anyOldMember {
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
