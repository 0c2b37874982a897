package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// AuditKept is the number of audit records that the state keeps, unless Meta sets another number.
const AuditKept = 100_000

// auditedVersion is the first command version that writes audit records in the current format,
// [audit.Version]. Older commands keep the old format, because replaying a log entry must produce
// exactly the same records as it did originally.
const auditedVersion = 2

// isAudited reports whether the current command writes audit records of the current format.
func (w *entryTxn) isAudited() bool { return w.cmd.GetVersion() >= auditedVersion }

// record adds an audit record about a change. For podPools, see [entryTxn.podPoolsFor].
func (w *entryTxn) record(action auditaction.Action, object, detail string, podPools ...string) {
	if !w.isAudited() {
		w.appendAuditRecord(&fsmpb.Audit{
			Caller: plainCaller(w.cmd.GetCaller()),
			Action: action.Name(),
			Object: object,
			Detail: detail,
		})
		return
	}
	w.recordWhole(action, truncate(object), truncate(detail), podPools...)
}

// recordWhole adds a record of the current format. The caller has limited the texts.
func (w *entryTxn) recordWhole(action auditaction.Action, object, detail string, podPools ...string) {
	w.appendAuditRecord(&fsmpb.Audit{
		Version: audit.Version, Term: w.term, Caller: w.auditCaller(),
		Action: truncate(action.Name()), Object: object, Detail: detail, Outcome: audit.OutcomeDone,
		PodPools: podPools,
	})
}

// actionOf returns the action of a record. Another version of this program may have written an
// action that this version does not declare.
func actionOf(a *fsmpb.Audit) auditaction.Action { return auditaction.Named(a.GetAction()) }

// recordKeys records a change of several keys. The detail has the number of keys, followed by the
// text. Under the rule [recordsListKeys] it also lists the keys' ordinals, the numbers that
// identify them within the cluster. If the ordinals do not fit, the keys are divided among several
// records, each of which is complete in itself.
func (w *entryTxn) recordKeys(
	action auditaction.Action, object string, pubkeys [][]byte, text string, podPools ...string,
) {
	summary := plural(len(pubkeys), "key") + text
	if !w.follows(recordsListKeys) {
		w.record(action, object, summary, podPools...)
		return
	}
	ordinals := make([]uint32, len(pubkeys))
	for i, pubkey := range pubkeys {
		ordinals[i] = w.key(pubkey).GetOrdinal()
	}
	for list, n := range audit.SplitKeyList(ordinals, maxStoredText-len(summary)) {
		w.record(action, object, plural(n, "key")+text+list, podPools...)
	}
}

// plainCaller returns a copy of the caller with only the fields of the old audit format,
// [audit.VersionPlain].
func plainCaller(c *fsmpb.Caller) *fsmpb.Caller {
	if c == nil {
		return nil
	}
	return &fsmpb.Caller{Name: c.GetName(), Role: c.GetRole(), Remote: c.GetRemote()}
}

// recordIfAudited formats and writes an audit record, but only for commands from [auditedVersion]
// on.
func (w *entryTxn) recordIfAudited(action auditaction.Action, object, format string, args ...any) {
	if w.isAudited() {
		w.record(action, object, fmt.Sprintf(format, args...))
	}
}

// textIfAudited formats a part of a record's detail. For commands before [auditedVersion] it
// returns the empty string.
func (w *entryTxn) textIfAudited(format string, args ...any) string {
	if !w.isAudited() {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// auditCaller returns the caller of the current command. Consecutive records with the same caller
// share one message.
func (w *entryTxn) auditCaller() *fsmpb.Caller {
	if w.callerCache.cmd != w.cmd {
		w.callerCache.cmd = w.cmd
		if from := w.callerKey(); w.callerCache.caller == nil || w.callerCache.from != from {
			c := from.caller()
			w.callerCache.encoded = audit.EncodeCaller(callerText(c))
			w.callerCache.from = from
			w.callerCache.caller = c
		}
	}
	return w.callerCache.caller
}

// callerCache caches the caller of the last audit record, together with that caller's encoding.
// Later audit records of the same log entry reuse both.
type callerCache struct {
	cmd     *fsmpb.Command
	from    callerKey
	caller  *fsmpb.Caller
	encoded audit.EncodedCaller
}

// callerKey has the fields of a caller in a comparable form. A test checks that it has all fields
// of [fsmpb.Caller].
type callerKey struct{ name, role, remote, method, credential string }

// callerKey returns the command's caller. A controller runs on the leader and has no remote
// address, so the leader's node ID is used as its address.
func (w *entryTxn) callerKey() callerKey {
	c := w.cmd.GetCaller()
	return callerKey{
		name: c.GetName(), role: c.GetRole(), remote: cmp.Or(c.GetRemote(), w.meta.GetSessionNode()),
		method: c.GetMethod(), credential: c.GetCredential(),
	}
}

func (o callerKey) caller() *fsmpb.Caller {
	return &fsmpb.Caller{
		Name: truncate(o.name), Role: truncate(o.role), Remote: truncate(o.remote), Method: truncate(o.method),
		Credential: truncate(o.credential),
	}
}

// appendAuditRecord adds the record to the audit log and its hash chain. If the log then has too
// many records, the oldest ones are dropped.
func (w *entryTxn) appendAuditRecord(a *fsmpb.Audit) {
	w.writeHeldRecords()
	w.meta.NextAudit++
	a.Seq = w.meta.GetNextAudit()
	a.Index = w.index
	a.WallMs = w.cmd.GetWallMs()
	a.RequestId = w.cmd.GetRequestId()
	if w.isAudited() {
		a.RequestId = truncate(a.GetRequestId())
	}
	a.PodPools = w.podPoolsFor(a)
	a.Hash = w.auditSum(a)
	log := w.mutableAuditLog()
	log.records = append(log.records, a)
	for w.meta.GetNextAudit()-w.meta.GetFirstAudit() >= w.auditRetention() {
		w.dropOldestAuditRecord()
	}
}

// auditSum computes the hash of the record that is being added.
func (w *entryTxn) auditSum(a *fsmpb.Audit) audit.Hash {
	if a.GetVersion() == audit.Version && a.GetCaller() == w.callerCache.caller && a.GetCaller() != nil {
		return w.callerCache.encoded.Sum(auditRecord(a, nil), w.auditHash())
	}
	sum, err := AuditRecord(a).Sum(w.auditHash())
	if err != nil {
		// This cannot happen, because this program has just built the record.
		panic(fmt.Sprintf("audit record %d: %v", a.GetSeq(), err))
	}
	return sum
}

// auditHash returns the hash of the record before the one that is being added.
func (w *entryTxn) auditHash() []byte {
	if last := w.mutableAuditLog().recordAt(w.meta.GetNextAudit() - 1); last != nil {
		return last.GetHash()
	}
	return w.meta.GetAuditAnchor()
}

func (w *entryTxn) auditRetention() uint64 {
	if n := w.meta.GetAuditKept(); n > 0 {
		return n
	}
	return AuditKept
}

// dropOldestAuditRecord drops the oldest record. It keeps the record's hash, which is needed to
// verify the next record.
func (w *entryTxn) dropOldestAuditRecord() {
	anchor := w.mutableAuditLog().dropOldest(w.meta.GetFirstAudit()).GetHash()
	w.meta.FirstAudit++
	w.meta.AuditAnchor = nil
	if w.isAudited() {
		w.meta.AuditAnchor = anchor
	}
}

// callerFields returns every field of a caller by name. A field that is missing here would be
// neither hashed nor shown, so a test compares the list with [fsmpb.Caller].
func callerFields(c *fsmpb.Caller) map[string]string {
	return map[string]string{
		audit.CallerName:   c.GetName(),
		audit.CallerRole:   c.GetRole(),
		audit.CallerRemote: c.GetRemote(),

		audit.CallerMethod:     c.GetMethod(),
		audit.CallerCredential: c.GetCredential(),
	}
}

// callerText lists the fields of a caller that have a value.
func callerText(c *fsmpb.Caller) map[string]string {
	caller := callerFields(c)
	for name, value := range caller {
		if value == "" {
			delete(caller, name)
		}
	}
	return caller
}

// AuditRecord converts a stored record to the form that the hash chain, the API and the audit file
// use.
func AuditRecord(a *fsmpb.Audit) audit.Record { return auditRecord(a, callerText(a.GetCaller())) }

func auditRecord(a *fsmpb.Audit, caller map[string]string) audit.Record {
	return audit.Record{
		Seq: a.GetSeq(), Index: a.GetIndex(), Term: a.GetTerm(), Version: a.GetVersion(), WallMs: a.GetWallMs(),
		Caller: caller, RequestID: a.GetRequestId(), Action: a.GetAction(), Object: a.GetObject(),
		Outcome: a.GetOutcome(), Detail: a.GetDetail(), Hash: a.GetHash(),
	}
}

// AuditAnchor returns the sequence number and hash of the last audit record that was dropped.
// Verification of the remaining records starts from there. The hash is empty if an older version of
// this program dropped that record.
func (v *View) AuditAnchor() audit.Head { return auditAnchor(v.Meta()) }

func auditAnchor(m *fsmpb.Meta) audit.Head {
	return audit.Head{Seq: max(m.GetFirstAudit(), 1) - 1, Hash: m.GetAuditAnchor()}
}

// AuditHead returns the sequence number and hash of the newest audit record. If the state has no
// records, it returns [View.AuditAnchor].
func (v *View) AuditHead() audit.Head { return auditHead(v.txn, v.Meta()) }

func auditHead(txn *memdb.Txn, m *fsmpb.Meta) audit.Head {
	seq := m.GetNextAudit()
	if a := auditLogOf(txn).recordAt(seq); a != nil {
		return audit.Head{Seq: seq, Hash: a.GetHash()}
	}
	return auditAnchor(m)
}

// AuditBy returns the record with the sequence number, or nil if it is not kept.
func (v *View) AuditBy(seq uint64) *fsmpb.Audit { return auditLogOf(v.txn).recordAt(seq) }

// AuditRecords iterates over the audit records, starting at the given sequence number, and converts
// each to an [audit.Record]. Consecutive records may share one Caller map, so do not modify that
// map.
func (v *View) AuditRecords(from uint64) iter.Seq[audit.Record] {
	return func(yield func(audit.Record) bool) {
		var lastCaller *fsmpb.Caller
		var fields map[string]string
		for a := range v.Audit(from) {
			if fields == nil || a.GetCaller() != lastCaller {
				fields = callerText(a.GetCaller())
				lastCaller = a.GetCaller()
			}
			if !yield(auditRecord(a, fields)) {
				return
			}
		}
	}
}

// WatchAudit watches for new audit records.
func (v *View) WatchAudit() Changes { return v.watch(tableAudit) }

// checkAudit verifies the hash chain of all audit records that the state keeps.
func (c *invariantChecker) checkAudit() {
	chain := audit.NewChain(c.view.AuditAnchor())
	for a := range c.view.Audit(0) {
		if err := chain.Next(AuditRecord(a)); err != nil {
			c.failf("%w", err)
			return
		}
	}
	got := chain.Head().Seq
	want := c.meta.GetNextAudit()
	if got != want {
		c.failf("the newest audit record is %d, the counter says %d", got, want)
	}
}

// truncateList joins the first eight names of a list, and adds how many it left out.
func truncateList(names []string) string {
	const limit = 8
	if len(names) > limit {
		names = append(names[:limit:limit], fmt.Sprintf("and %d more", len(names)-limit))
	}
	return strings.Join(names, ", ")
}

// auditLog lists the audit records that the state keeps, oldest first. The whole list is stored as
// one table row. With one row per record, a command would spend a fifth of its time updating the
// table's tree, because it adds and drops several records.
//
// All versions of the log share one array. That is safe because only the newest version is
// extended, and an older version never reads beyond its own length.
type auditLog struct{ records []*fsmpb.Audit }

func auditLogOf(txn *memdb.Txn) auditLog {
	if l := rowByID(txn, tableAudit, []byte{0}); l != nil {
		return *l
	}
	return auditLog{}
}

// mutableAuditLog returns the audit log for writing. The first call in a transaction stores a
// shallow copy, which may be modified in place until the transaction commits.
func (w *entryTxn) mutableAuditLog() *auditLog {
	if w.auditLog == nil {
		w.auditLog = new(auditLogOf(w.txn))
		mustInsert(w.txn, tableAudit, w.auditLog)
	}
	return w.auditLog
}

// recordsFrom returns the records whose sequence number is at least seq.
func (l auditLog) recordsFrom(seq uint64) []*fsmpb.Audit {
	at, _ := slices.BinarySearchFunc(l.records, seq, func(a *fsmpb.Audit, seq uint64) int {
		return cmp.Compare(a.GetSeq(), seq)
	})
	return l.records[at:]
}

// recordAt returns the record with the sequence number, or nil if it is not kept.
func (l auditLog) recordAt(seq uint64) *fsmpb.Audit {
	if len(l.records) == 0 {
		return nil
	}
	// Try a direct lookup first, because sequence numbers are consecutive unless the state is
	// damaged.
	if at := seq - l.records[0].GetSeq(); at < uint64(len(l.records)) && l.records[at].GetSeq() == seq {
		return l.records[at]
	}
	if rest := l.recordsFrom(seq); len(rest) > 0 && rest[0].GetSeq() == seq {
		return rest[0]
	}
	return nil
}

// dropOldest drops and returns the oldest record. If that record does not have this sequence
// number, it does nothing and returns nil.
func (l *auditLog) dropOldest(seq uint64) *fsmpb.Audit {
	if len(l.records) == 0 || l.records[0].GetSeq() != seq {
		return nil
	}
	oldest := l.records[0]
	l.records = l.records[1:]
	return oldest
}

// appendFromSnapshot appends a record that was read from a snapshot.
func (l *auditLog) appendFromSnapshot(a *fsmpb.Audit) error {
	if n := len(l.records); n > 0 && a.GetSeq() <= l.records[n-1].GetSeq() {
		return fmt.Errorf("audit record %d after %d: %w", a.GetSeq(), l.records[n-1].GetSeq(), ErrDamaged)
	}
	l.records = append(l.records, a)
	return nil
}

// recordExternalAction audits an operation that happens outside the state machine, such as a change
// of the Raft configuration or a read. The record is written before the operation, so no operation
// goes unrecorded. If the operation fails, a second record follows. Any operation name is accepted,
// because a list of known names could differ between members that run different versions.
func (w *entryTxn) recordExternalAction(c *fsmpb.RecordAct) Result {
	if c.GetAction() == "" {
		return Result{Refusal: refuseOperationUnnamed()}
	}
	if c.GetFailed() == "" {
		w.record(auditaction.Named(c.GetAction()), c.GetObject(), c.GetDetail())
		return Result{}
	}
	w.appendAuditRecord(&fsmpb.Audit{
		Version: audit.Version, Term: w.term, Caller: w.auditCaller(),
		Action: truncate(c.GetAction()), Object: truncate(c.GetObject()), Detail: truncate(c.GetDetail()),
		Outcome: audit.Refused(truncate(c.GetFailed())),
	})
	return Result{}
}
