package node

import (
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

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
	// leadership is the value of Node.leaderships at the last request.
	leadership uint64
}

// lastReportOf returns a member's last report. It returns false if this node has not polled the member since it became the
// leader.
func (n *Node) lastReportOf(nodeID string) (h lastReport, ok bool) {
	h, ok = n.anyReportOf(nodeID)
	if !ok || h.leadership != n.leaderships.Load() {
		return lastReport{}, false
	}
	return h, true
}

// anyReportOf also returns a report from before this node became the leader.
func (n *Node) anyReportOf(nodeID string) (h lastReport, ok bool) {
	v, _ := n.reports.Load(nodeID)
	h, ok = v.(lastReport)
	return h, ok
}

// RecordReport stores the status that a member has reported. The leader derives the member's lag from it.
func (n *Node) RecordReport(nodeID string, what MemberReport) {
	n.reports.Store(nodeID, lastReport{MemberReport: what, at: time.Now(), leadership: n.leaderships.Load()})
}

// RecordNoAnswer records that a member did not answer a status poll. The member is then shown as [Peer.Silent], and
// does not count as available.
func (n *Node) RecordNoAnswer(nodeID string) {
	h, _ := n.lastReportOf(nodeID)
	h.silent = true // The member's last answer is kept.
	h.leadership = n.leaderships.Load()
	n.reports.Store(nodeID, h)
}
