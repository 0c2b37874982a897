package fsm

import (
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Limits for records of refusals, so that a pod that repeats a refused request does not
// displace records of changes.
const (
	// refusalsAtOnce is how many can be recorded within a short time.
	refusalsAtOnce = 100
	// refusalEveryMS is the cluster time after which one more can be recorded.
	refusalEveryMS = 60_000
	// refusalMemory is how many records are searched for the same refusal, which is then not
	// recorded again.
	refusalMemory = 64
)

// recordRefusal records a refused command of a caller outside of the cluster: it may be an attempt
// to gain access. Repeats, and those beyond the limits, are only counted; the next record
// has their number. Refusals that ask the client to retry are not recorded.
func (w *entryTxn) recordRefusal(refusal *Refusal) {
	if !w.audited() || isInternal(w.cmd.GetCaller()) || refusal.Code == StaleSession || refusal.Code == PoolShort || refusal.Code == RestoreUnconfirmed {
		return
	}
	about := subjectOf(w.cmd)
	a := &fsmpb.Audit{
		Version: audit.Version, Term: w.term, Caller: w.auditCaller(), Action: about.action, Object: truncate(about.object),
		Outcome: audit.Refused(string(refusal.Code)), Detail: truncate(w.recordedDetail(refusal)),
	}
	if w.repeated(a) || !w.mayRecordRefusal() {
		w.meta.AuditLeftOut++
		return
	}
	if n := w.meta.GetAuditLeftOut(); n > 0 {
		before := plural(int(n), "earlier refusal") + " left out; " //nolint:gosec // counted one by one
		if w.recordsReasons() {
			before = "left-out=" + valueText(n) + " "
		}
		a.Detail = truncate(before + a.GetDetail())
		w.meta.AuditLeftOut = 0
	}
	w.append(a)
}

// recordsReasons reports whether records have reasons with arguments, and not texts.
func (w *entryTxn) recordsReasons() bool { return w.atLevel(RefusalCodeLevel) }

func (w *entryTxn) recordedDetail(refusal *Refusal) string {
	if w.recordsReasons() {
		return refusal.Detail
	}
	return refusal.text
}

// isInternal reports whether a member or a controller proposed the command.
func isInternal(c *fsmpb.Caller) bool {
	return c.GetName() == "" || c.GetRole() == "duty" || c.GetRole() == "member"
}

// repeated reports whether the caller was refused the same a short while ago.
func (w *entryTxn) repeated(a *fsmpb.Audit) bool {
	log := auditLogOf(w.txn)
	newest := w.meta.GetNextAudit()
	for seq := newest; seq > 0 && newest-seq < refusalMemory; seq-- {
		b := log.by(seq)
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

// sameCaller compares what callers proved, since another certificate or token can have the
// same name. Callers of older entries have a name only.
func sameCaller(a, b *fsmpb.Caller) bool {
	return a.GetName() == b.GetName() && a.GetMethod() == b.GetMethod() && a.GetCredential() == b.GetCredential()
}

// mayRecordRefusal uses one of the places for refusals, which return with cluster time.
func (w *entryTxn) mayRecordRefusal() bool {
	since := w.meta.GetClusterTimeMs() - w.meta.GetAuditRefusalsAtMs()
	back := since / refusalEveryMS
	w.meta.AuditRefusalsAtMs += back * refusalEveryMS
	w.meta.AuditRefusals -= uint32(min(back, uint64(w.meta.GetAuditRefusals()))) //nolint:gosec // at most what it was
	if w.meta.GetAuditRefusals() >= refusalsAtOnce {
		return false
	}
	w.meta.AuditRefusals++
	return true
}

// hexNames lists public keys, as many as fit a record.
func hexNames(list [][]byte) string {
	names := make([]string, len(list))
	for i, b := range list {
		names[i] = hexName(b)
	}
	return truncateList(names)
}
