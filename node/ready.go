package node

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/internal/datadir"
)

// Status returns what this node knows about itself and its cluster.
func (n *Node) Status() Status {
	view := n.View()
	s := Status{
		NodeID: n.ID(), IsLeader: n.Leads(), Term: n.raft.CurrentTerm(),
		AppliedIndex: n.appliedIndex(), CommitIndex: n.raft.CommitIndex(),
		LastContact: n.LastContact(),
	}
	_, usable := n.cfg.Sealer.Usable(view)
	s.Sealed = !usable
	s.LowDisk = n.disk.IsLow()
	s.DiskHangs = n.DiskHangs() != nil
	s.Unfit = n.unfitReason() != ""
	_, elected := n.raft.LeaderWithID()
	s.ElectedID = string(elected)
	if inSession(view, s) {
		s.LeaderID = s.ElectedID
		s.LeaderAPI = view.Member(s.LeaderID).GetApiUrl()
	}
	if s.IsLeader {
		n.RecordReport(n.ID(), MemberReport{
			Applied: s.AppliedIndex, Sealed: s.Sealed, LowDisk: s.LowDisk, DiskHangs: s.DiskHangs,
			FeatureLevel: fsm.FeatureLevel, Mark: view.Meta().GetMark(),
		})
	}
	for _, server := range n.storedServers() {
		s.Peers = append(s.Peers, n.peer(server, s))
	}
	return s
}

// inSession reports whether the winner of the Raft election is ready to serve requests, as far as this node knows. The winner
// must first open its leadership session, by committing a BeginSession command.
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
		// LowDisk is kept even if the member has stopped answering, because a full disk may be the reason.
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

// MemberReport is the status that a member reports when the leader polls it.
type MemberReport struct {
	// Applied is the index of the last log entry that the member has applied.
	Applied   uint64
	Sealed    bool
	LowDisk   bool
	DiskHangs bool
	// Unfit is true if another node should lead, for example because clients cannot connect
	// to this one.
	Unfit bool
	// FeatureLevel is the highest feature level that the member supports. It is 0 for versions without feature levels.
	FeatureLevel uint32
	// Mark is the log index and the state machine's running hash at the member's last checkpoint. Comparing marks shows
	// whether members have diverged. It may be nil.
	Mark *fsmpb.Mark
}

// lastReport is the latest status that a member has reported. silent is true if a later request to the member has failed.
type lastReport struct {
	MemberReport

	at     time.Time
	silent bool
}

// lastReportOf returns a member's last report. It returns false if this node has not polled the member since it became the
// leader.
func (n *Node) lastReportOf(nodeID string) (h lastReport, ok bool) {
	v, _ := n.reports.Load(nodeID)
	h, ok = v.(lastReport)
	return h, ok
}

// RecordReport stores the status that a member has reported. The leader derives the member's lag from it.
func (n *Node) RecordReport(nodeID string, what MemberReport) {
	n.reports.Store(nodeID, lastReport{MemberReport: what, at: time.Now()})
}

// RecordNoAnswer records that a member did not answer the leader's status poll. The member is then shown as [Peer.Silent], and
// does not count as available.
func (n *Node) RecordNoAnswer(nodeID string) {
	h, _ := n.lastReportOf(nodeID)
	h.silent = true // The member's last answer is kept.
	n.reports.Store(nodeID, h)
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

// Checks returns the node's readiness checks. The node is ready if all of them pass. They are not liveness checks: for
// example, a node without a leader is alive but not ready.
func (n *Node) Checks() []Check {
	s := n.Status()
	reason, usable := n.cfg.Sealer.Usable(n.View())
	checks := []Check{
		{Name: "serving", OK: !n.leaving.Load(), Detail: pick(!n.leaving.Load(), "accepting work", "shutting down")},
		memberCheck(s),
		{Name: "leader", OK: s.LeaderAPI != "", Detail: n.leaderDetail(s)},
		n.caughtUpCheck(s),
		{Name: "unsealed", OK: usable, Detail: pick(usable, "secrets can be decrypted", reason)},
		n.diskCheck(),
	}
	if n.cfg.Checks != nil {
		checks = append(checks, n.cfg.Checks()...)
	}
	return checks
}

// diskCheck fails if the data folder was deleted or replaced, or if its disk hangs. Otherwise it checks the free disk space.
func (n *Node) diskCheck() Check {
	if err := n.folder.LastPoll(); err != nil {
		return Check{Name: "disk", Detail: datadir.WithNextStep(err).Error()}
	}
	if err := n.DiskHangs(); err != nil {
		return Check{Name: "disk", Detail: err.Error()}
	}
	return n.spaceCheck()
}

// memberCheck passes only for a voter, because a rolling restart must not count a non-voting member as available.
func memberCheck(s Status) Check {
	c := Check{Name: "member", Detail: "not part of a cluster"}
	for _, p := range s.Peers {
		if p.ID != s.NodeID {
			continue
		}
		c.OK = p.Voter
		if c.OK {
			c.Detail = fmt.Sprintf("voting member of a cluster of %d", len(s.Peers))
		} else {
			c.Detail = fmt.Sprintf("non-voting member of a cluster of %d", len(s.Peers))
		}
	}
	return c
}

// leaderDetail says who leads, or why nobody does.
func (n *Node) leaderDetail(s Status) string {
	switch {
	case s.LeaderAPI != "":
		return "led by " + s.LeaderID
	case s.LeaderID != "":
		return "leader " + s.LeaderID + " has not announced its URL yet"
	case s.ElectedID == "":
		return "no leader known"
	case s.ElectedID != s.NodeID:
		return s.ElectedID + " was elected but has no session yet"
	}
	reason, ok := n.mayLead()
	return fmt.Sprintf("%s was elected but has no session: %s", s.ElectedID, pick(ok, "starting", reason))
}

// caughtUpCheck passes once the node has applied everything that was committed when it first heard from a leader. The target
// is the leader's commit index. This node's own commit index covers only the entries that it has received, and would make a
// lagging node look up to date. The check also fails while another member reports a restore that this node has not applied.
func (n *Node) caughtUpCheck(s Status) Check {
	if err := n.MissedRestore(); err != nil {
		return Check{Name: "caught-up", Detail: err.Error()}
	}
	goal := n.trans.committed.Load()
	if s.IsLeader || goal > 0 && s.AppliedIndex >= goal {
		n.caught.Store(true)
	}
	ok := n.caught.Load()
	detail := fmt.Sprintf("applied %d of %d log entries", s.AppliedIndex, goal)
	switch {
	case ok:
		detail = "has caught up with the leader"
	case goal == 0:
		detail = fmt.Sprintf("applied log entry %d; waiting for a leader", s.AppliedIndex)
	}
	return Check{Name: "caught-up", OK: ok, Detail: detail}
}

// CaughtUp returns the readiness check named "caught-up".
func (n *Node) CaughtUp() Check { return n.caughtUpCheck(n.Status()) }

func pick(ok bool, yes, no string) string {
	if ok {
		return yes
	}
	return no
}

// LeaderAddress returns the Raft address of the elected leader, or "" if this node knows no leader.
func (n *Node) LeaderAddress() string {
	address, _ := n.raft.LeaderWithID()
	return string(address)
}
