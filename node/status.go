package node

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Status is what a node knows about itself and its cluster.
type Status struct {
	NodeID   string
	IsLeader bool
	// LeaderID and LeaderAPI are the leader's ID and advertised URL. They are empty until the
	// leader has opened its session.
	LeaderID  string
	LeaderAPI string
	// ElectedID is the ID of the node that Raft has elected, even if that node has not opened its
	// leadership session yet.
	ElectedID string
	Term      uint64
	// AppliedIndex and CommitIndex are Raft indexes.
	AppliedIndex uint64
	CommitIndex  uint64
	// LastContact is the time since the last message from the leader. It is 0 on the leader, and
	// negative if there was no message.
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
	// BrokenLinks lists the links between running voters that have been broken for [LinkGrace].
	BrokenLinks []BrokenLink
	// Removed is true if this node is no longer a member; see [Node.Removed].
	Removed bool
}

// Peer is one server of the Raft configuration.
type Peer struct {
	ID    string
	Raft  string
	API   string
	Voter bool
	// Moved is true if the peer has moved to a new address that is not in the Raft configuration
	// yet. The field Raft holds the new address.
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
	// Heard is the time of the last contact, or zero if that is unknown. On a leader, it is when
	// the peer last reported its status. On a follower, it is when the leader's last message
	// arrived, and it is set only for the leader and the follower itself.
	Heard time.Time
	// FeatureLevel is the highest feature level that the peer supports. It is 0 if unknown or if
	// this node does not lead.
	FeatureLevel uint32
	// Mark is the log index and the running hash at the last checkpoint that the peer has applied.
	// Members compare these hashes to detect diverging states. Mark is nil if it is unknown or if
	// this node does not lead.
	Mark *fsmpb.Mark
}

// MaxPromotionLag is how many log entries a member may be behind the leader and still be promoted
// to voter.
const MaxPromotionLag = 64

// Waiting returns why a member does not vote yet, or "" for a voter. Only a leader knows the
// member's progress.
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

// Status returns what this node knows about itself and its cluster.
func (n *Node) Status() Status {
	view := n.View()
	s := Status{
		NodeID: n.ID(), IsLeader: n.Leads(), Term: n.raft.CurrentTerm(),
		AppliedIndex: n.appliedIndex(), CommitIndex: n.raft.CommitIndex(),
		LastContact: n.LastContact(), BrokenLinks: n.linksBrokenFor(LinkGrace), Removed: n.Removed(),
	}
	_, usable := n.cfg.Sealer.Usable(view)
	s.Sealed = !usable
	s.LowDisk = n.disk.IsLow()
	s.DiskHangs = n.DiskHangs() != nil
	s.Unfit = n.unfitReason() != ""
	_, elected := n.raft.LeaderWithID()
	s.ElectedID = string(elected)
	// Raft still names the leader of a removed node until its heartbeat timeout has passed.
	if inSession(view, s) && !s.Removed {
		s.LeaderID = s.ElectedID
		s.LeaderAPI = view.Member(s.LeaderID).GetApiUrl()
	}
	if s.IsLeader {
		n.RecordReport(n.ID(), MemberReport{
			Applied: s.AppliedIndex, Sealed: s.Sealed, LowDisk: s.LowDisk, DiskHangs: s.DiskHangs,
			FeatureLevel: fsm.FeatureLevel, Mark: view.Meta().GetMark(),
		})
	}
	for _, server := range n.raft.StoredServers() {
		s.Peers = append(s.Peers, n.peer(server, s))
	}
	return s
}

// inSession reports whether the winner of the Raft election is ready to serve requests, as far as
// this node knows. The winner must first open its leadership session, by committing a BeginSession
// command.
func inSession(view *fsm.View, s Status) bool {
	if s.ElectedID == s.NodeID {
		return s.IsLeader
	}
	return s.ElectedID != "" && view.Meta().GetSessionNode() == s.ElectedID && view.Meta().GetSession() == s.Term
}

func (n *Node) peer(server raft.Server, s Status) Peer {
	member := n.member(server)
	p := Peer{ID: member.ID, Raft: member.Address, Voter: member.Voter, Moved: member.Stored != "", Lag: -1}
	if m := n.View().Member(p.ID); m != nil {
		p.API = m.GetApiUrl()
		p.DepositSettings = m.GetDepositSettings()
	}
	if !s.IsLeader && (p.ID == s.NodeID || p.ID == s.ElectedID) {
		p.Heard = n.raft.LastContact()
	}
	if heard, ok := n.lastReportOf(p.ID); ok && s.IsLeader {
		// LowDisk is kept even if the member has stopped answering, because a full disk may be the
		// reason.
		p.Heard = heard.at
		p.LowDisk = heard.LowDisk
		p.Silent = heard.silent
		if !heard.silent {
			p.Sealed = heard.Sealed
			p.DiskHangs = heard.DiskHangs
			p.FeatureLevel = heard.FeatureLevel
			p.Mark = heard.Mark
			p.Lag = int64(max(s.AppliedIndex, heard.Applied) - heard.Applied) //nolint:gosec // log entries fit
		}
	}
	return p
}

// Leads reports whether this node leads; it is cheaper than [Node.Status].
func (n *Node) Leads() bool { return n.session.Load() != nil }

// LastContact returns the time since the last message from the leader; see [Status].
func (n *Node) LastContact() time.Duration {
	if n.raft.State() == raft.Leader {
		return 0
	}
	t := n.raft.LastContact()
	if t.IsZero() {
		return -1
	}
	return time.Since(t)
}

// LeaderAddress returns the Raft address of the elected leader, or "" if this node knows no leader.
func (n *Node) LeaderAddress() string {
	address, _ := n.raft.LeaderWithID()
	return string(address)
}

func (n *Node) appliedIndex() uint64 {
	return n.raft.AppliedThrough(func() uint64 { return n.View().Meta().GetAppliedIndex() })
}

// MemberReport is the status that a member reports when another member polls it.
type MemberReport struct {
	// Applied is the index of the last log entry that the member has applied.
	Applied   uint64
	Sealed    bool
	LowDisk   bool
	DiskHangs bool
	// SlowDisk is true while the member fails [Node.DiskSpeedCheck].
	SlowDisk bool
	// Unfit is true if another node should lead, for example because clients cannot connect
	// to this one.
	Unfit bool
	// FeatureLevel is the highest feature level that the member supports. It is 0 for versions
	// without feature levels.
	FeatureLevel uint32
	// Mark is the log index and the state machine's running hash at the member's last checkpoint.
	// Comparing marks shows whether members have diverged. It may be nil.
	Mark *fsmpb.Mark
	// Reaches has the member's own ID and the IDs of those that answered its last poll, separated
	// by commas.
	Reaches string
}

// lastReport is the latest status that a member has reported. silent is true if a later request to
// the member has failed.
type lastReport struct {
	MemberReport

	at     time.Time
	silent bool
	// leadership is the value of Node.leaderships at the last request.
	leadership uint64
}

// lastReportOf returns a member's last report. It returns false if this node has not polled the
// member since it became the leader.
func (n *Node) lastReportOf(nodeID string) (h lastReport, ok bool) {
	h, ok = n.anyReportOf(nodeID)
	if !ok || h.leadership != n.leaderships.Load() {
		return lastReport{}, false
	}
	return h, true
}

// anyReportOf is like lastReportOf, but also returns a report from before this node became the
// leader.
func (n *Node) anyReportOf(nodeID string) (h lastReport, ok bool) {
	v, _ := n.reports.Load(nodeID)
	h, ok = v.(lastReport)
	return h, ok
}

// RecordReport stores the status that a member has reported. The leader derives the member's lag
// from it.
func (n *Node) RecordReport(nodeID string, what MemberReport) {
	n.reports.Store(nodeID, lastReport{MemberReport: what, at: time.Now(), leadership: n.leaderships.Load()})
}

// RecordNoAnswer records that a member did not answer a status poll. The member is then shown as
// [Peer.Silent], and does not count as available.
func (n *Node) RecordNoAnswer(nodeID string) {
	h, _ := n.lastReportOf(nodeID)
	h.silent = true // The member's last answer is kept.
	h.leadership = n.leaderships.Load()
	n.reports.Store(nodeID, h)
}
