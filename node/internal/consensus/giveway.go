package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file makes a leader whose disk hangs give way. Such a leader commits nothing, but the library sends its heartbeats
// from goroutines that never touch the disk, so no follower would begin an election. The leader cannot transfer leadership
// either, because that needs Raft's main loop, which may be waiting for the disk. T stands for the heartbeat timeout below.
//
// Within one term, a leader is in one of these states:
//
//	leading    Its disk is not stalled: no operation has waited for T, and no two in a row have waited for T/2.
//	asking     Its disk is stalled. The leader asks the other voters to make a test write, round after round.
//	gave way   Its transport sends no more entries or heartbeats of this term, and its session has ended. It tells the
//	           followers to abandon it (lateleader.go). If that message is lost, they find it silent.
//
// The transitions are:
//
//	leading → asking    The disk stalls.
//	asking → leading    The operation ends.
//	asking → gave way   Enough voters for a majority without the leader confirm that their disks are fast, and the
//	                    operation still waits.
//
// These invariants hold:
//
//  1. A leader gives way only to a majority that can write. A voter confirms only if none of its operations, including the
//     test write, took T/2 during the last 2T. So leadership stays where it is if all disks are slow.
//  2. Giving way is final for the term. Raft's lease makes the node a follower as soon as its main loop runs again.
//
// Raft's safety depends on none of this: to the other members, the leader looks like one whose machine is lost.

// testWriteAddress is sent instead of the sender's address in a pre-vote request. It turns the request into the leader's
// question "is your disk fast?".
const testWriteAddress = "asks-for-a-test-write"

var errGaveWay = errors.New("this node has given up leadership because its disk hangs")

// GiveWayIfDiskHangs watches the leader's disk, and gives up leadership if it stalls while a majority of the voters can still
// write. It returns once it has done so, or when the context ends, which must happen when leadership does.
func (r *Raft) GiveWayIfDiskHangs(ctx context.Context) {
	// However leadership was lost, this node may have been the cause.
	defer r.suspectSelf()
	for sleep.For(ctx, max(r.cfg.HeartbeatTimeout/ticksPerTimeout, r.waits.untilSlow())) == nil {
		term := r.CurrentTerm()
		if r.excusesDiskWait(r.waits.longest()) || !r.waits.isStalled() || !r.othersCanWrite(ctx, term) {
			continue
		}
		waited := r.waits.longest()
		if !r.waits.isStalled() || r.State() != raft.Leader || r.CurrentTerm() != term {
			continue
		}
		r.trans.silenceTerm(term)
		r.cfg.Host.GaveWay(term, waited)
		r.tellToAbandon(term)
		return
	}
}

// excusesDiskWait reports whether a lack of processor time can explain a slow disk operation. The measured time includes the
// waits for a processor.
func (r *Raft) excusesDiskWait(waited time.Duration) bool {
	overloaded := r.trans.isPatient() && r.processor.stalledLately()
	return overloaded && waited < r.trans.patiently(r.cfg.HeartbeatTimeout)
}

// othersCanWrite reports whether enough voters have a fast disk to form a majority without this node. It returns false if all
// other voters are sealed, because none of them could lead.
func (r *Raft) othersCanWrite(ctx context.Context, term uint64) bool {
	others, quorum := r.votersWithout(raft.ServerID(r.cfg.ID))
	if !slices.ContainsFunc(others, r.cfg.Host.IsUnsealed) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.HeartbeatTimeout/2)
	defer cancel()
	return r.countGrants(ctx, r.markedRequest(testWriteAddress, term), others, quorum) >= quorum
}

// answerTestWrites answers the leader's questions about this node's disk, one at a time, until the context ends.
func (r *Raft) answerTestWrites(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case rpc := <-r.trans.testWrites:
			respondToPreVote(rpc, r.diskIsFast())
		}
	}
}

// diskIsFast reports whether a test write and all other disk operations of the last two heartbeat timeouts were fast. The
// small test write alone would prove too little: the leader may be stalled by a large log entry that is just as slow on this
// disk.
func (r *Raft) diskIsFast() bool {
	recently := 2 * r.cfg.HeartbeatTimeout
	if r.waits.wasSlow(recently) {
		return false
	}
	err := r.timedLog.TestWrite()
	return err == nil && !r.waits.wasSlow(recently)
}
