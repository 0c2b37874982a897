package node

import (
	"time"

	"github.com/hashicorp/raft"
)

// raftHost answers the questions of package consensus, and turns its events into metrics.
type raftHost struct{ node *Node }

// MayStand implements consensus.Host.
func (h raftHost) MayStand() bool {
	_, eligible := h.node.mayLead()
	return eligible
}

// IsUnsealed implements consensus.Host.
func (h raftHost) IsUnsealed(member raft.Server) bool {
	report, _ := h.node.lastReportOf(string(member.ID))
	return !report.Sealed
}

// LeaderFoundDown implements consensus.Host.
func (h raftHost) LeaderFoundDown() { h.node.noteLeader() }

// ReplacesLateLeader implements consensus.Host.
func (h raftHost) ReplacesLateLeader() { h.node.metrics.lateLeaders.Inc() }

// GaveWay implements consensus.Host.
func (h raftHost) GaveWay(term uint64, waited time.Duration) {
	n := h.node
	n.metrics.gaveWay.Inc()
	n.log.Error("disk hangs: giving up leadership", "folder", n.cfg.DataDir, "waited", waited.Round(time.Millisecond), "term", term)
}

// WaitedForProcessor implements consensus.Host.
func (h raftHost) WaitedForProcessor(delay time.Duration) {
	h.node.metrics.processorWait.Add(delay.Seconds())
}
