package fsm

import (
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// recordAct records an operation that changes no state: what the leader does in Raft, or what
// was read. It is logged before it is done, so nothing is done unrecorded; another record
// follows if it fails. The proposer names the operation, so that versions of the program
// cannot differ about which ones exist. Its value is nil.
func (w *entryTxn) recordAct(c *fsmpb.RecordAct) Result {
	if c.GetAction() == "" {
		return Result{Refusal: refuseOperationUnnamed()}
	}
	if c.GetFailed() == "" {
		w.record(c.GetAction(), c.GetObject(), c.GetDetail())
		return Result{}
	}
	w.append(&fsmpb.Audit{
		Version: audit.Version, Term: w.term, Caller: w.auditCaller(),
		Action: truncate(c.GetAction()), Object: truncate(c.GetObject()), Detail: truncate(c.GetDetail()), Outcome: audit.Refused(truncate(c.GetFailed())),
	})
	return Result{}
}
