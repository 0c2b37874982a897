package fsm

import (
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These constants limit the audit records of refusals, so that a pod that repeats a refused request
// does not displace the records of changes.
const (
	// refusalBurst is the number of refusals that can be recorded in quick succession.
	refusalBurst = 100
	// refusalEveryMS is the refill interval of the rate limit, in cluster time. Each interval
	// allows one more refusal to be recorded.
	refusalEveryMS = 60_000
	// refusalLookback is how many recent audit records are searched for a duplicate. A duplicate
	// refusal is not recorded again.
	refusalLookback = 64
)

// recordRefusal writes an audit record when an external caller's command is refused, because the
// command may be an attempt to gain access. Repeated refusals and refusals beyond the rate limit
// are only counted. The next refusal that is recorded includes that count. Refusals that ask the
// client to retry are not recorded.
func (w *entryTxn) recordRefusal(refusal *Refusal) {
	if !w.isAudited() || isInternalCaller(w.cmd.GetCaller()) ||
		refusal.Code == StaleSession || refusal.Code == PoolShort || refusal.Code == RestoreUnconfirmed {
		return
	}
	subject := subjectOf(w.cmd)
	a := &fsmpb.Audit{
		Version: audit.Version, Term: w.term, Caller: w.auditCaller(), Action: subject.action.Name(),
		Object: truncate(subject.object), Outcome: audit.Refused(string(refusal.Code)),
	}
	if w.isRepeatedRefusal(a) || !w.mayRecordRefusal() {
		w.meta.AuditLeftOut++
		return
	}
	leftOut, detail := w.describeRefusal(refusal)
	a.Detail = truncate(detail)
	if w.meta.GetAuditLeftOut() > 0 {
		a.Detail = truncate(leftOut + a.GetDetail())
		w.meta.AuditLeftOut = 0
	}
	w.appendAuditRecord(a)
}

// describeRefusal returns the two parts of a record's detail: how many refusals were not recorded,
// and this refusal.
func (w *entryTxn) describeRefusal(refusal *Refusal) (leftOut, detail string) {
	if !w.follows(refusalsAreCodes) {
		return describeInSentences(refusal, w.meta.GetAuditLeftOut())
	}
	return audit.LeftOut(w.meta.GetAuditLeftOut()), refusal.Detail
}

// isInternalCaller reports whether a member or a controller proposed the command.
func isInternalCaller(c *fsmpb.Caller) bool {
	return c.GetName() == "" || c.GetRole() == "duty" || c.GetRole() == "member"
}

// isRepeatedRefusal reports whether a recent record has the same caller, action, object and
// outcome.
func (w *entryTxn) isRepeatedRefusal(a *fsmpb.Audit) bool {
	log := auditLogOf(w.txn)
	newest := w.meta.GetNextAudit()
	for seq := newest; seq > 0 && newest-seq < refusalLookback; seq-- {
		b := log.recordAt(seq)
		if b == nil {
			return false
		}
		if sameCaller(a.GetCaller(), b.GetCaller()) && b.GetAction() == a.GetAction() &&
			b.GetObject() == a.GetObject() && b.GetOutcome() == a.GetOutcome() {
			return true
		}
	}
	return false
}

// sameCaller compares two callers by name and credential, because different certificates or tokens
// can have the same name. Callers in older entries have no credential.
func sameCaller(a, b *fsmpb.Caller) bool {
	return a.GetName() == b.GetName() && a.GetMethod() == b.GetMethod() && a.GetCredential() == b.GetCredential()
}

// mayRecordRefusal reports whether the rate limit allows one more audit record of a refusal, and if
// so counts that record. The limit is a token bucket that refills as cluster time advances.
func (w *entryTxn) mayRecordRefusal() bool {
	since := w.meta.GetClusterTimeMs() - w.meta.GetAuditRefusalsAtMs()
	refilled := since / refusalEveryMS
	w.meta.AuditRefusalsAtMs += refilled * refusalEveryMS
	//nolint:gosec // at most what it was
	w.meta.AuditRefusals -= uint32(min(refilled, uint64(w.meta.GetAuditRefusals())))
	if w.meta.GetAuditRefusals() >= refusalBurst {
		return false
	}
	w.meta.AuditRefusals++
	return true
}

// hexNames formats public keys for an audit record. It shortens a long list.
func hexNames(list [][]byte) string {
	names := make([]string, len(list))
	for i, b := range list {
		names[i] = hexName(b)
	}
	return truncateList(names)
}
