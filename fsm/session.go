package fsm

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// MaxTickMS is the maximum cluster time, in milliseconds, that one [fsmpb.Tick] adds. So a jump of
// the leader's clock can shorten a quarantine or a lease by at most this much.
const MaxTickMS = 60_000

// beginSession starts the leadership session of the entry's Raft term. The result is that term.
func (w clusterTxn) beginSession(b *fsmpb.BeginSession) Result {
	w.meta.Session = w.term
	w.meta.SessionNode = b.GetNodeId()
	if w.meta.GetClusterId() == "" {
		w.meta.ClusterId = b.GetNewClusterId()
	}
	// Drop any unfinished upload of a backup, because it belonged to the previous session.
	w.restores().dropStaged()
	w.recordIfAudited(auditaction.SessionBegin, b.GetNodeId(), "session %d of cluster %s",
		w.term, w.meta.GetClusterId())
	return Result{Value: w.term}
}

// tick advances cluster time. It then ends the leases and quarantines that have run out, and
// forgets exits that no longer count toward the daily limit.
func (w clusterTxn) tick(t *fsmpb.Tick) Result {
	before := w.meta.GetClusterTimeMs()
	w.meta.ClusterTimeMs += min(t.GetElapsedMs(), MaxTickMS)
	w.keys().expireCountedExits()
	w.keys().endReturnWindows()
	w.keys().endPredecessorWaits(before)
	w.keys().endLeases()
	for {
		a := lowestRow(w.txn, tableAllocations, indexFreeAt)
		if a == nil || a.GetFreeAtMs() > w.meta.GetClusterTimeMs() {
			break
		}
		w.keys().endQuarantine(a)
	}
	w.keys().endQuarantinesWithoutPod()
	return Result{}
}

func (w clusterTxn) setMember(c *fsmpb.SetMember) Result {
	m := c.GetMember()
	if m.GetNodeId() == "" || m.GetRaftAddress() == "" {
		return Result{Refusal: refuseMemberIncomplete()}
	}
	old := rowByID(w.txn, tableMembers, []byte(m.GetNodeId()))
	if proto.Equal(old, m) {
		return Result{}
	}
	detail := strings.TrimSpace(m.GetApiUrl() + " " + m.GetDepositSettings())
	if former := w.noteDefaultWithdrawal(old, m); former != "" {
		detail += audit.FormerWithdrawal + former
	}
	mustInsert(w.txn, tableMembers, m)
	w.record(auditaction.MemberSet, m.GetNodeId(), detail)
	return Result{}
}

func (w clusterTxn) removeMember(c *fsmpb.RemoveMember) Result {
	id := c.GetNodeId()
	m := rowByID(w.txn, tableMembers, []byte(id))
	if m == nil {
		return Result{}
	}
	w.noteDefaultWithdrawal(m, nil)
	mustDelete(w.txn, tableMembers, m)
	w.record(auditaction.MemberRemove, id, "")
	return Result{}
}
