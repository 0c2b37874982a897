package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file replaces a leader that keeps its lease but cannot commit in time. T stands for the heartbeat timeout below. There
// are two such troubles:
//
//	disk   An operation on the leader's disk has waited for T. The library sends heartbeats from goroutines that never
//	       touch the disk, so no follower would begin an election.
//	late   The leader lacks processor time, or its network loses packets. Enough heartbeats get through to prevent an
//	       election, but no majority answers them promptly (lateness.go), and a commit takes several such delays.
//
// A leadership transfer does not help, because it needs Raft's main loop, which may be waiting for the disk.
//
// Within one term, a leader is in one of these states:
//
//	leading    It has neither trouble.
//	asking     It has a trouble, and asks the other voters whether they would do better (selfcheck.go), round after round.
//	gave way   Its transport sends no more entries or heartbeats of this term, and its session has ended.
//
// The transitions are:
//
//	leading → asking    A trouble begins.
//	asking → leading    The trouble ends.
//	asking → gave way   Enough voters for a majority without the leader confirm, and the trouble lasts. The leader
//	                    announces this, and the followers begin an early election (failover.go). If the announcement is
//	                    lost, their heartbeat timeouts begin the election.
//
// These invariants hold:
//
//  1. A leader gives way only to a majority that does not have its trouble. So leadership stays where it is if all disks,
//     all processors or all links are slow.
//  2. Giving way is final for the term. Raft's lease makes the node a follower as soon as its main loop runs again.
//
// Raft's safety depends on none of this: to the other members, the leader looks like one that has crashed.

// These markers take the place of the sender's address in a pre-vote request, like leaderDownAddress. A member that runs an
// older version passes such a request to Raft, which denies it.
const (
	// diskQuestionAddress marks the leader's question "is your disk fast?".
	diskQuestionAddress = "asks-about-disk"
	// lateQuestionAddress marks the leader's question "are your disk, your process and your links to the others fast?".
	lateQuestionAddress = "asks-about-delays"
	// pingAddress marks a request that is granted at once.
	pingAddress = "measures-the-round-trip"
	// gaveWayAddress marks the leader's announcement that it has given way.
	gaveWayAddress = "leader-gave-way"
)

// announcements is how often a leader announces that it has given way. A heartbeat that arrives after one announcement
// cancels it, so one would not be enough.
const announcements = 4

var errGaveWay = errors.New("this node has given up leadership")

// trouble is a reason why a leader cannot commit in time.
type trouble struct {
	// cause is the label of the metric.
	cause string
	// reason is the text for the log.
	reason string
	// question marks the request that asks other voters whether they have the same trouble.
	question string
}

var (
	diskTrouble = &trouble{"disk", "the disk of the data folder is slow or hangs", diskQuestionAddress}
	lateTrouble = &trouble{"late", "heartbeats are late: this node lacks processor time, or its network loses packets", lateQuestionAddress}
)

// giveWayInTrouble returns when this leader has given way, or when the context ends.
func (n *Node) giveWayInTrouble(ctx context.Context) {
	for sleep.For(ctx, n.cfg.HeartbeatTimeout/10) == nil {
		term := n.raft.CurrentTerm()
		found := n.troubleIn(term)
		if found == nil || !n.othersDoBetter(ctx, found, term) {
			continue
		}
		if n.troubleIn(term) != found || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
			continue
		}
		n.trans.silenceTerm(term)
		n.spawn(func() { n.announceGaveWay(n.ctx, term) })
		n.metrics.gaveWay.WithLabelValues(found.cause).Inc()
		n.log.Error("giving up leadership", "reason", found.reason, "term", term)
		return
	}
}

// troubleIn returns the trouble that the leader of the term has now, or nil.
func (n *Node) troubleIn(term uint64) *trouble {
	if n.waits.longest() >= n.cfg.HeartbeatTimeout {
		return diskTrouble
	}
	others, quorum := n.votersWithout(raft.ServerID(n.ID()))
	if n.trans.lateness.lacksMajority(others, quorum-1, term, time.Now()) {
		return lateTrouble
	}
	return nil
}

// othersDoBetter reports whether the other voters include a majority of all voters that does not have the trouble. It is
// false if all others are sealed, because none of them could lead.
func (n *Node) othersDoBetter(ctx context.Context, t *trouble, term uint64) bool {
	others, quorum := n.votersWithout(raft.ServerID(n.ID()))
	unsealed := slices.ContainsFunc(others, func(s raft.Server) bool {
		report, _ := n.lastReportOf(string(s.ID))
		return !report.Sealed
	})
	if !unsealed {
		return false
	}
	// The answers pass through the same delays as the heartbeats.
	ctx, cancel := context.WithTimeout(ctx, 2*n.cfg.HeartbeatTimeout)
	defer cancel()
	return n.countGrants(ctx, n.markedRequest(t.question, term), others, quorum) >= quorum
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
