package node

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Status is what a node knows about itself and its cluster.
type Status struct {
	NodeID   string
	IsLeader bool
	// LeaderID and LeaderAPI are the leader's ID and advertised URL. They are empty until the leader has opened its session.
	LeaderID  string
	LeaderAPI string
	// ElectedID is the elected node, with or without a session.
	ElectedID string
	Term      uint64
	// AppliedIndex and CommitIndex are Raft indexes.
	AppliedIndex uint64
	CommitIndex  uint64
	// LastContact is the time since the last message from the leader. It is 0 on the leader, and negative if there was no
	// message.
	LastContact time.Duration
	// Sealed is true if this node has no usable key-encryption key. It cannot lead then.
	Sealed bool
	// LowDisk is true if the free disk space is below its minimum.
	LowDisk bool
	// Unfit is true if another node should lead, because of this node's disk or because
	// clients cannot connect to it.
	Unfit bool
	// Peers are the servers of the Raft configuration, this node included.
	Peers []Peer
}

// Peer is one server of the Raft configuration.
type Peer struct {
	ID    string
	Raft  string
	API   string
	Voter bool
	// Moved is true while the peer's present address, in the field Raft, differs from its address in the Raft configuration.
	Moved bool
	// DepositSettings are the deposit settings that the peer has announced.
	DepositSettings string
	// Lag is the number of log entries that the peer has not applied, or -1 if that is unknown.
	Lag int64
	// Silent is true if this node leads and the peer did not answer the last request.
	Silent bool
	// Sealed is true if this node leads and the peer reported that it is sealed.
	Sealed bool
	// LowDisk is true if this node leads and the peer last reported too little disk space.
	LowDisk bool
	// Heard is, on a leader, the time of the peer's last report. A follower sets it only for the leader and for itself, to the
	// time of the leader's last message. It is zero if unknown.
	Heard time.Time
	// FeatureLevel is the highest feature level that the peer supports. It is 0 if unknown or if this node does not lead.
	FeatureLevel uint32
	// Mark is the last checkpoint that the peer has applied. It is nil if unknown or if this node does not lead.
	Mark *fsmpb.Mark
}

// FailureTolerance returns how many more voters can fail before the cluster stops. At least
// one unsealed voter must remain, since only it can lead. Only a leader knows which members
// are silent or sealed; on other nodes all count as healthy.
func (s Status) FailureTolerance() int {
	voters := 0
	silent := 0
	leaders := 0
	for _, p := range s.Peers {
		if p.Voter {
			voters++
		}
		if p.Voter && p.Silent {
			silent++
		}
		if p.Voter && !p.Silent && !p.Sealed {
			leaders++
		}
	}
	return max(0, min(Tolerance(voters, silent), leaders-1))
}

// MaxPromotionLag is how many log entries a member may lack when it becomes a voter.
const MaxPromotionLag = 64

// Waiting returns why a member does not vote yet, or "" for a voter. Only a leader knows the member's progress.
func (p Peer) Waiting() string {
	switch {
	case p.Voter:
		return ""
	case p.Silent:
		return "does not answer"
	case p.Lag < 0:
		return "progress unknown on this node"
	case p.Lag > MaxPromotionLag:
		return fmt.Sprintf("catching up: %d log entries behind", p.Lag)
	}
	return "ready to vote"
}

// Check is one readiness check.
type Check struct {
	Name   string
	OK     bool
	Detail string
}
