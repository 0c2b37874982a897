package fsm

import (
	"fmt"
	"iter"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// entryTxn is the change made by one log entry: a transaction, a copy of the counters, and the
// command being decided.
type entryTxn struct {
	txn   *memdb.Txn
	meta  *fsmpb.Meta
	index uint64
	term  uint64
	cmd   *fsmpb.Command
	// next is the store of the transaction if a restore replaced the state, else nil.
	next *store
	// large reports whether the entry may contain a command that is too long.
	large    bool
	recorded recorded
	// dueChanged is set by a command that may have changed the number of [dueKeys].
	dueChanged bool
	// touched are the named pools that the command has changed, and spared says that it has left a key without a deposit.
	touched []uint32
	spared  bool
	// auditLog is nil until the entry changes it.
	auditLog *auditLog
	// unreadable is why this node cannot read the entry, nil if it can.
	unreadable error
}

func beginEntry(db *memdb.MemDB, index, term uint64) *entryTxn {
	txn := db.Txn(true)
	meta := copyMeta(first[*fsmpb.Meta](txn, tableMeta, []byte{0}))
	meta.AppliedIndex = index
	meta.AppliedTerm = term
	return &entryTxn{txn: txn, meta: meta, index: index, term: term}
}

func (w *entryTxn) commit() {
	mustInsert(w.txn, tableMeta, w.meta)
	w.txn.Commit()
}

// abort does nothing after a commit.
func (w *entryTxn) abort() { w.txn.Abort() }

// view reads the tables as this entry has changed them. Its counters are those from before the entry: use w.meta.
func (w *entryTxn) view() *View { return &View{txn: w.txn} }

func (w *entryTxn) nextFence() uint64 {
	w.meta.Fence++
	return w.meta.GetFence()
}

func (w *entryTxn) nextOrdinal() uint32 {
	w.meta.NextKey++
	return uint32(w.meta.GetNextKey()) //nolint:gosec // the seed has no more indexes
}

// putKey stores a key and updates the counters.
func (w *entryTxn) putKey(k *fsmpb.Key) {
	old := w.key(k.GetPubkey())
	if old != nil {
		w.meta.KeyCounts[old.GetState()]--
	}
	k.Paused = w.hasOwnPause(k)
	w.dueChanged = w.dueChanged || quarantineEnds(k) || k.GetPaused() || old.GetPaused()
	w.countCiphertext(old.GetSealed(), k.GetSealed())
	for int(k.GetState()) >= len(w.meta.GetKeyCounts()) { // the counts are hashed, so they grow only with a key in a newer state
		w.meta.KeyCounts = append(w.meta.KeyCounts, 0)
	}
	w.meta.KeyCounts[k.GetState()]++
	w.spared = w.spared || isSpare(k)
	w.touch(PoolID(old))
	w.touch(PoolID(k))
	mustInsert(w.txn, tableKeys, k)
}

// putDeposit stores a deposit and updates the counters.
func (w *entryTxn) putDeposit(d *fsmpb.Deposit) {
	old := w.deposit(d.GetPubkey())
	w.recordStepTime(old, d)
	if old != nil {
		w.meta.DepositCounts[old.GetState()]--
	}
	w.meta.DepositCounts[d.GetState()]++
	mustInsert(w.txn, tableDeposits, d)
}

func (w *entryTxn) deleteDeposit(d *fsmpb.Deposit) {
	w.meta.DepositCounts[d.GetState()]--
	mustDelete(w.txn, tableDeposits, d)
	w.count(d.GetPool(), -1)
}

func (w *entryTxn) key(pubkey []byte) *fsmpb.Key {
	return first[*fsmpb.Key](w.txn, tableKeys, pubkey)
}

func (w *entryTxn) deposit(pubkey []byte) *fsmpb.Deposit {
	return first[*fsmpb.Deposit](w.txn, tableDeposits, pubkey)
}

func (w *entryTxn) allocation(p *fsmpb.Pod) *fsmpb.Allocation {
	return first[*fsmpb.Allocation](w.txn, tableAllocations, podKey(p.GetNamespace(), p.GetName()))
}

func (w *entryTxn) request(p *fsmpb.Pod) *fsmpb.Request {
	return first[*fsmpb.Request](w.txn, tableRequests, podKey(p.GetNamespace(), p.GetName()))
}

// first returns the row with this id, nil if there is none. No row has an empty id.
func first[T any](txn *memdb.Txn, table string, id []byte) T {
	if len(id) == 0 {
		var none T
		return none
	}
	row, err := txn.First(table, indexID, id)
	return rowOf[T](row, err)
}

// lowest returns the first row of a partial index, nil if it is empty.
func lowest[T any](txn *memdb.Txn, table, index string) T {
	row, err := txn.Lowest(table, index)
	return rowOf[T](row, err)
}

// rows iterates over the rows of an index whose keys have this prefix. Changes meanwhile are
// not seen.
func rows[T any](txn *memdb.Txn, table, index string, begin ...byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		must(txn.Prefix(table, index, begin, func(row any) bool { return yield(rowOf[T](row, nil)) }))
	}
}

// must panics on errors that only a programming error can cause.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("state: %v", err))
	}
}

func rowOf[T any](row any, err error) T {
	var none T
	if err != nil {
		panic(fmt.Sprintf("state: %v", err))
	}
	if row == nil {
		return none
	}
	typed, ok := unpack(row).(T)
	if !ok {
		panic(fmt.Sprintf("state: row of type %T, want %T", row, none))
	}
	return typed
}

func mustInsert(txn *memdb.Txn, table string, row any) {
	if err := txn.Insert(table, pack(row)); err != nil {
		panic(fmt.Sprintf("insert into %s: %v", table, err))
	}
}

func mustDelete(txn *memdb.Txn, table string, row any) {
	if err := txn.Delete(table, row); err != nil {
		panic(fmt.Sprintf("delete from %s: %v", table, err))
	}
}

// Rows are immutable, so a changed row is a shallow copy: it shares the bytes
// and messages that it does not replace. That keeps an allocation of thousands
// of keys cheap and lets all tables share one copy of each public key.

func copyKey(k *fsmpb.Key) *fsmpb.Key {
	return &fsmpb.Key{
		Pubkey: k.GetPubkey(), State: k.GetState(), Ordinal: k.GetOrdinal(), Index: k.GetIndex(),
		Holder: k.GetHolder(), Fence: k.GetFence(), ProofFence: k.GetProofFence(), ReservedBy: k.GetReservedBy(),
		Imported: k.GetImported(), Sealed: k.GetSealed(), Proof: k.GetProof(), FreeAtMs: k.GetFreeAtMs(),
		RetiredReason: k.GetRetiredReason(), RetiredDetail: k.GetRetiredDetail(),
		ValidatorStatus: k.GetValidatorStatus(), ValidatorIndex: k.GetValidatorIndex(), EffectiveBalanceGwei: k.GetEffectiveBalanceGwei(),
		Adopted: k.GetAdopted(), ProvenWallMs: k.GetProvenWallMs(), Restored: k.GetRestored(),
		Returned: k.GetReturned(), DepositCheck: k.GetDepositCheck(), ProvenSecond: k.GetProvenSecond(), Origin: k.GetOrigin(),
		Paused: k.GetPaused(),
	}
}

func copyRequest(r *fsmpb.Request) *fsmpb.Request {
	return &fsmpb.Request{
		Pod: r.GetPod(), Keys: r.GetKeys(), Want: r.GetWant(), Reserved: slices.Clone(r.GetReserved()),
		Ready: r.GetReady(), Seq: r.GetSeq(), Blocked: r.GetBlocked(), SinceWallMs: r.GetSinceWallMs(),
		SlashingProtection: r.GetSlashingProtection(), Remote: r.GetRemote(), Pool: r.GetPool(),
	}
}

func copyAllocation(a *fsmpb.Allocation) *fsmpb.Allocation {
	return &fsmpb.Allocation{
		Pod: a.GetPod(), State: a.GetState(), Fence: a.GetFence(), Keys: slices.Clone(a.GetKeys()),
		SinceWallMs: a.GetSinceWallMs(), Proof: a.GetProof(), FreeAtMs: a.GetFreeAtMs(),
		Node: a.GetNode(), NodeUid: a.GetNodeUid(), KubernetesUid: a.GetKubernetesUid(), Code: a.GetCode(), Detail: a.GetDetail(),
		LeaseUntilMs: a.GetLeaseUntilMs(), LeaseWaitMs: a.GetLeaseWaitMs(), Remote: a.GetRemote(), Pool: a.GetPool(),
		WithheldUntilMs: a.GetWithheldUntilMs(),
	}
}

func copyPool(p *fsmpb.Pool) *fsmpb.Pool {
	return &fsmpb.Pool{
		Id: p.GetId(), Name: p.GetName(), Settings: p.GetSettings(), Counted: p.GetCounted(), Deleted: p.GetDeleted(), Terms: p.GetTerms(),
		AddedTerms: p.GetAddedTerms(), KeystoresAllowedBy: p.GetKeystoresAllowedBy(), KeystoresAllowedWallMs: p.GetKeystoresAllowedWallMs(),
	}
}

func copyDeposit(d *fsmpb.Deposit) *fsmpb.Deposit {
	return &fsmpb.Deposit{
		Pubkey: d.GetPubkey(), State: d.GetState(), Seq: d.GetSeq(), AmountGwei: d.GetAmountGwei(),
		Credentials: d.GetCredentials(), Signature: d.GetSignature(), ChainId: d.GetChainId(), Account: d.GetAccount(),
		Attempts: slices.Clone(d.GetAttempts()), BlockNumber: d.GetBlockNumber(), BlockHash: d.GetBlockHash(),
		TxHash: d.GetTxHash(), Losses: slices.Clone(d.GetLosses()), SignedAtMs: d.GetSignedAtMs(),
		PlannedWallMs: d.GetPlannedWallMs(), SignedWallMs: d.GetSignedWallMs(), SentWallMs: d.GetSentWallMs(),
		ReplacedWallMs: d.GetReplacedWallMs(), MinedWallMs: d.GetMinedWallMs(), FinalWallMs: d.GetFinalWallMs(), Pool: d.GetPool(),
	}
}

// copyMeta runs for every log entry. Commands change the counts and the seal in place, and replace
// the other messages.
func copyMeta(m *fsmpb.Meta) *fsmpb.Meta {
	c := &fsmpb.Meta{
		ClusterId: m.GetClusterId(), Session: m.GetSession(), SessionNode: m.GetSessionNode(), ClusterTimeMs: m.GetClusterTimeMs(),
		Fence: m.GetFence(), NextIndex: m.GetNextIndex(), NextKey: m.GetNextKey(), NextRequest: m.GetNextRequest(),
		NextDeposit: m.GetNextDeposit(), NextAudit: m.GetNextAudit(), FirstAudit: m.GetFirstAudit(), FeatureLevel: m.GetFeatureLevel(),
		KeyCounts: slices.Clone(m.GetKeyCounts()), DepositCounts: slices.Clone(m.GetDepositCounts()),
		AppliedIndex: m.GetAppliedIndex(), AppliedTerm: m.GetAppliedTerm(), SeedSearch: m.GetSeedSearch(), FinalBlock: m.GetFinalBlock(),
		Seal: copySeal(m.GetSeal()), AuditAnchor: m.GetAuditAnchor(), AuditKept: m.GetAuditKept(), AuditRefusals: m.GetAuditRefusals(),
		AuditRefusalsAtMs: m.GetAuditRefusalsAtMs(), AuditLeftOut: m.GetAuditLeftOut(), Generation: m.GetGeneration(),
		RunningHash: m.GetRunningHash(), Mark: m.GetMark(), Restore: m.GetRestore(), NextSigningRefusal: m.GetNextSigningRefusal(),
		Staging: m.GetStaging(), NextRemotePod: m.GetNextRemotePod(), Offers: m.GetOffers(),
	}
	if unknown := m.ProtoReflect().GetUnknown(); len(unknown) > 0 { // counters of a later version
		c.ProtoReflect().SetUnknown(unknown)
	}
	return c
}

func copySeal(s *fsmpb.SealState) *fsmpb.SealState {
	if s == nil {
		return nil
	}
	c := &fsmpb.SealState{
		Revision: s.GetRevision(), CurrentVersion: s.GetCurrentVersion(), OldestVersion: s.GetOldestVersion(),
		SinceMs: s.GetSinceMs(), SinceWallMs: s.GetSinceWallMs(), NewestRemoval: s.GetNewestRemoval(),
	}
	for _, t := range s.GetVersions() {
		c.Versions = append(c.Versions, &fsmpb.DataKeyUse{Version: t.GetVersion(), Records: t.GetRecords(), Uses: t.GetUses()})
	}
	return c
}

// firstWith returns the first row of an index with this prefix, nil if there is none.
func firstWith[T any](txn *memdb.Txn, table, index string, prefix []byte) (row T) {
	for row = range rows[T](txn, table, index, prefix...) {
		break
	}
	return row
}

// countWith counts the rows of an index with this prefix, up to a maximum.
func countWith(txn *memdb.Txn, table, index string, prefix []byte, most int) (n int) {
	must(txn.Prefix(table, index, prefix, func(any) bool { n++; return n < most }))
	return max(0, min(n, most))
}
