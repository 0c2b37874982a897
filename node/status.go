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
	// ElectedID is the ID of the node that Raft has elected, even if that node has not opened its leadership session yet.
	ElectedID string
	Term      uint64
	// AppliedIndex and CommitIndex are Raft indexes.
	AppliedIndex uint64
	CommitIndex  uint64
	// LastContact is the time since the last message from the leader. It is 0 on the leader, and negative if there was no
	// message.
	LastContact time.Duration
	// Sealed is true if this node has no usable key-encryption key. A sealed node cannot lead.
	Sealed bool
	// LowDisk is true if the free disk space is below its minimum.
	LowDisk bool
	// DiskHangs is true if the disk does not answer; see [Node.DiskHangs].
	DiskHangs bool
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
	// Moved is true if the peer has moved to a new address that is not in the Raft configuration yet. The field Raft holds the
	// new address.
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
	// DiskHangs is true if this node leads and the peer reported that its disk does not answer.
	DiskHangs bool
	// Heard is the time of the last contact, or zero if that is unknown. On a leader, it is when the peer last reported its
	// status. On a follower, it is when the leader's last message arrived, and it is set only for the leader and the follower
	// itself.
	Heard time.Time
	// FeatureLevel is the highest feature level that the peer supports. It is 0 if unknown or if this node does not lead.
	FeatureLevel uint32
	// Mark is the log index and the running hash at the last checkpoint that the peer has applied. Members compare these
	// hashes to detect diverging states. Mark is nil if unknown or if this node does not lead.
	Mark *fsmpb.Mark
}

// FailureTolerance returns how many more voters can fail before the cluster stops. At least one unsealed voter must remain,
// because a sealed node cannot lead. Only the leader knows which members are unreachable, sealed or without a
// working disk. On other nodes, all members count as healthy.
func (s Status) FailureTolerance() int {
	voters := 0
	failed := 0
	leaders := 0
	for _, p := range s.Peers {
		if !p.Voter {
			continue
		}
		voters++
		switch {
		case p.Silent, p.DiskHangs:
			failed++
		case !p.Sealed:
			leaders++
		}
	}
	return max(0, min(Tolerance(voters, failed), leaders-1))
}

// MaxPromotionLag is how many log entries a member may be behind the leader and still be promoted to voter.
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
