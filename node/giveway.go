package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file replaces a leader whose disk hangs. Such a leader commits nothing, but the library sends its heartbeats from
// goroutines that never touch the disk, so no follower would begin an election. The leader cannot transfer leadership
// either, because that needs Raft's main loop, which may be waiting for the disk. T stands for the heartbeat timeout below.
//
// Within one term, a leader is in one of these states:
//
//	leading    No operation on its disk has waited for T.
//	asking     An operation has waited for T. The leader asks the other voters to make a test write, round after round.
//	gave way   Its transport sends no more entries or heartbeats of this term, and its session has ended.
//
// The transitions are:
//
//	leading → asking    An operation has waited for T.
//	asking → leading    The operation ends.
//	asking → gave way   Enough voters for a majority without the leader confirm that their disks are fast, and the
//	                    operation still waits. The leader announces this, and the followers begin an early election
//	                    (failover.go). If the announcement is lost, their heartbeat timeouts begin the election.
//
// These invariants hold:
//
//  1. A leader gives way only to a majority that can write. A voter confirms only if none of its operations, including the
//     test write, took T/2 during the last 2T. So leadership stays where it is if all disks are slow.
//  2. Giving way is final for the term. Raft's lease makes the node a follower as soon as its main loop runs again.
//
// Raft's safety depends on none of this: to the other members, the leader looks like one that has crashed.

// These markers take the place of the sender's address in a pre-vote request, like leaderDownAddress. A member that runs an
// older version passes such a request to Raft, which denies it.
const (
	// testWriteAddress marks the leader's question "is your disk fast?".
	testWriteAddress = "asks-for-a-test-write"
	// gaveWayAddress marks the leader's announcement that it has given way.
	gaveWayAddress = "leader-gave-way"
)

const (
	// announcements is how often a leader announces that it has given way. A heartbeat that arrives after one announcement
	// cancels it, so one would not be enough.
	announcements = 4
	// hangFactor is the number of heartbeat timeouts after which a disk that does not answer makes a node not ready.
	hangFactor = 4
)

var (
	errGaveWay   = errors.New("this node has given up leadership because its disk hangs")
	errDiskHangs = errors.New("the member's disk hangs")
)

// giveWayIfDiskHangs returns when this leader has given way, or when the context ends.
func (n *Node) giveWayIfDiskHangs(ctx context.Context) {
	limit := n.cfg.HeartbeatTimeout
	for sleep.For(ctx, limit/10) == nil {
		if n.waits.longest() < limit {
			continue
		}
		term := n.raft.CurrentTerm()
		if !n.othersCanWrite(ctx, term) {
			continue
		}
		waited := n.waits.longest()
		if waited < limit || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
			continue
		}
		n.trans.silenceTerm(term)
		n.metrics.gaveWay.Inc()
		n.log.Error("disk hangs: giving up leadership", "folder", n.cfg.DataDir, "waited", waited.Round(time.Millisecond), "term", term)
		n.spawn(func() { n.announceGaveWay(n.ctx, term) })
		return
	}
}

// othersCanWrite reports whether the other voters could do better than this leader: a majority of all voters is among them
// and has fast disks, and not all of them are sealed.
func (n *Node) othersCanWrite(ctx context.Context, term uint64) bool {
	others, quorum := n.votersWithout(raft.ServerID(n.ID()))
	unsealed := slices.ContainsFunc(others, func(s raft.Server) bool {
		report, _ := n.lastReportOf(string(s.ID))
		return !report.Sealed
	})
	if !unsealed {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout)
	defer cancel()
	return n.countGrants(ctx, n.markedRequest(testWriteAddress, term), others, quorum) >= quorum
}

func (n *Node) announceGaveWay(ctx context.Context, term uint64) {
	others, _ := n.votersWithout(raft.ServerID(n.ID()))
	for range announcements {
		round, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout/10)
		n.countGrants(round, n.markedRequest(gaveWayAddress, term), others, len(others))
		<-round.Done()
		cancel()
	}
}

// answerTestWrites answers the leader's questions about this node's disk, one at a time, until the context ends.
func (n *Node) answerTestWrites(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case rpc := <-n.trans.testWrites:
			respondToPreVote(rpc, n.diskIsFast())
		}
	}
}

func (n *Node) diskIsFast() bool {
	recently := 2 * n.cfg.HeartbeatTimeout
	if n.waits.wasSlow(recently) {
		return false
	}
	err := n.timedLog.TestWrite()
	return err == nil && !n.waits.wasSlow(recently)
}

// DiskHangs returns an error while this node's disk has not answered for so long that the node should serve no client. That
// takes four heartbeat timeouts, or one on a leader that has given way.
func (n *Node) DiskHangs() error {
	waited := n.waits.longest()
	limit := hangFactor * n.cfg.HeartbeatTimeout
	if n.trans.isSilenced(n.raft.CurrentTerm()) {
		limit = n.cfg.HeartbeatTimeout
	}
	if waited < limit {
		return nil
	}
	return fmt.Errorf("disk of %s hangs: no answer for %v; check the volume and the kernel's log: docs/runbook.md#a-disk-hangs",
		n.cfg.DataDir, waited.Round(100*time.Millisecond))
}
