package node

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// pings is the number of round trips in a row with which a voter checks its links. One could succeed by chance on a link
// that loses packets.
const pings = 5

// answerLeader tells a leader in trouble (giveway.go) whether this node would do better, until the context ends. It answers
// one question at a time.
func (n *Node) answerLeader(ctx context.Context) {
	interval := n.cfg.HeartbeatTimeout / 10
	// stalled is when this process last woke up late. If the leader's machine is also this node's, both stall together.
	var stalled time.Time
	for {
		began := time.Now()
		var question raft.RPC
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		case question = <-n.trans.questions:
		}
		if time.Since(began) > 3*interval {
			stalled = time.Now()
		}
		q, asked := question.Command.(*raft.RequestPreVoteRequest)
		switch {
		case !asked:
		case string(q.Addr) == diskQuestionAddress:
			respondToPreVote(question, n.diskIsFast())
		default:
			steady := time.Since(stalled) > lateWindow*n.cfg.HeartbeatTimeout
			respondToPreVote(question, steady && n.linksAreFast(ctx, raft.ServerID(q.ID)) && n.diskIsFast())
		}
	}
}

// diskIsFast makes a test write, and reports whether no operation on the disk was slow during the last two heartbeat
// timeouts. Earlier operations count because a large entry can be slow on every disk, while the test write is small.
func (n *Node) diskIsFast() bool {
	recently := 2 * n.cfg.HeartbeatTimeout
	if n.waits.wasSlow(recently) {
		return false
	}
	err := n.timedLog.TestWrite()
	return err == nil && !n.waits.wasSlow(recently)
}

// linksAreFast reports whether this node reaches a majority without the leader within a fifth of the heartbeat timeout.
func (n *Node) linksAreFast(ctx context.Context, leader raft.ServerID) bool {
	voters, quorum := n.votersWithout(leader)
	others := slices.DeleteFunc(voters, func(s raft.Server) bool { return string(s.ID) == n.ID() })
	for range pings {
		round, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout/5)
		answers := n.countGrants(round, n.markedRequest(pingAddress, 0), others, quorum-1)
		cancel()
		if 1+answers < quorum {
			return false
		}
	}
	return true
}
