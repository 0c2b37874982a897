package fsm

import (
	"math"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// entryTxn is the transaction that applies one log entry. It consists of a write transaction on the
// tables, a copy of the counters, and the command that is being applied. Its own methods provide
// what all subjects (keys, deposits, restores and so on) need: rows, counters, rules and the audit
// log. The decisions are methods of the types in subjects.go.
type entryTxn struct {
	txn   *memdb.Txn
	meta  *fsmpb.Meta
	index uint64
	term  uint64
	cmd   *fsmpb.Command
	// replacement is the new store if the entry restores a backup, and nil otherwise. The
	// transaction then belongs to that store.
	replacement *store
	// discarded has the audit log of the state that replacement replaces.
	discarded *View
	// mayBeTooLong is set if the entry is long enough to contain a command that exceeds
	// [maxCommand].
	mayBeTooLong bool
	callerCache  callerCache
	// supply collects the changes that require keys to be assigned again.
	supply supplyChanges
	// auditLog is nil until the entry adds an audit record.
	auditLog *auditLog
	held     heldRecords
	// unreadable is set if this node cannot read a backup that the entry restores. The node must
	// then stop.
	unreadable error
}

func beginEntry(db *memdb.MemDB, index, term uint64) *entryTxn {
	txn := db.Txn(true)
	meta := copyMeta(rowByID(txn, tableMeta, []byte{0}))
	meta.AppliedIndex = index
	meta.AppliedTerm = term
	return &entryTxn{txn: txn, meta: meta, index: index, term: term}
}

func (w *entryTxn) commit() {
	mustInsert(w.txn, tableMeta, w.meta)
	w.txn.Commit()
}

// abort discards the transaction. After a commit it does nothing.
func (w *entryTxn) abort() { w.txn.Abort() }

// view returns a view of the tables that includes the changes of this entry. The view's counters do
// not include them, so read those from w.meta.
func (w *entryTxn) view() *View { return &View{txn: w.txn} }

// viewWithMeta is [entryTxn.view] with the present counters, time and feature level. The decisions
// of released levels depend on the other one.
func (w *entryTxn) viewWithMeta() *View { return &View{txn: w.txn, meta: w.meta} }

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
	k.Paused = w.signing().hasOwnPause(k)
	k.NewlyAdopted = k.GetNewlyAdopted() && isUnusedStake(k)
	w.seal().countCiphertext(old.GetSealed(), k.GetSealed())
	// Grow KeyCounts on demand, instead of sizing it for all key states that this version knows.
	// The slice is part of the hash that members compare, so its length must be the same in every
	// version of the program.
	for int(k.GetState()) >= len(w.meta.GetKeyCounts()) {
		w.meta.KeyCounts = append(w.meta.KeyCounts, 0)
	}
	w.meta.KeyCounts[k.GetState()]++
	w.keys().markKeyChanged(old, k)
	w.keys().trackKey(old, k)
	mustInsert(w.txn, tableKeys, k)
}

// putDeposit stores a deposit and updates the counters.
func (w *entryTxn) putDeposit(d *fsmpb.Deposit) {
	old := w.deposit(d.GetPubkey())
	w.deposits().recordStepTime(old, d)
	if old != nil {
		w.meta.DepositCounts[old.GetState()]--
	}
	w.meta.DepositCounts[d.GetState()]++
	mustInsert(w.txn, tableDeposits, d)
}

func (w *entryTxn) deleteDeposit(d *fsmpb.Deposit) {
	w.meta.DepositCounts[d.GetState()]--
	mustDelete(w.txn, tableDeposits, d)
	w.pools().addToPoolCount(d.GetPool(), -1)
}

func (w *entryTxn) key(pubkey []byte) *fsmpb.Key {
	return rowByID(w.txn, tableKeys, pubkey)
}

func (w *entryTxn) deposit(pubkey []byte) *fsmpb.Deposit {
	return rowByID(w.txn, tableDeposits, pubkey)
}

func (w *entryTxn) allocation(p *fsmpb.Pod) *fsmpb.Allocation {
	return rowByID(w.txn, tableAllocations, podKey(p.GetNamespace(), p.GetName()))
}

func (w *entryTxn) request(p *fsmpb.Pod) *fsmpb.Request {
	return rowByID(w.txn, tableRequests, podKey(p.GetNamespace(), p.GetName()))
}

// Rows are immutable, so a row is changed by storing a shallow copy. The copy shares all bytes and
// messages that it does not replace. That keeps an allocation of thousands of keys cheap, and lets
// all tables share one copy of each public key.

func copyKey(k *fsmpb.Key) *fsmpb.Key {
	return &fsmpb.Key{
		Pubkey:               k.GetPubkey(),
		State:                k.GetState(),
		Ordinal:              k.GetOrdinal(),
		Index:                k.GetIndex(),
		Holder:               k.GetHolder(),
		Fence:                k.GetFence(),
		ProofFence:           k.GetProofFence(),
		ReservedBy:           k.GetReservedBy(),
		Imported:             k.GetImported(),
		Sealed:               k.GetSealed(),
		Proof:                k.GetProof(),
		FreeAtMs:             k.GetFreeAtMs(),
		RetiredReason:        k.GetRetiredReason(),
		RetiredDetail:        k.GetRetiredDetail(),
		ValidatorStatus:      k.GetValidatorStatus(),
		ValidatorIndex:       k.GetValidatorIndex(),
		EffectiveBalanceGwei: k.GetEffectiveBalanceGwei(),
		Adopted:              k.GetAdopted(),
		ProvenWallMs:         k.GetProvenWallMs(),
		Restored:             k.GetRestored(),
		Returned:             k.GetReturned(),
		DepositCheck:         k.GetDepositCheck(),
		ProvenSecond:         k.GetProvenSecond(),
		Origin:               k.GetOrigin(),
		Paused:               k.GetPaused(),
		FormerHolder:         k.GetFormerHolder(),
		LowersLosses:         k.GetLowersLosses(),
		NewlyAdopted:         k.GetNewlyAdopted(),
	}
}

func copyRequest(r *fsmpb.Request) *fsmpb.Request {
	return &fsmpb.Request{
		Pod: r.GetPod(), Keys: r.GetKeys(), Want: r.GetWant(), Reserved: slices.Clone(r.GetReserved()),
		Ready: r.GetReady(), Seq: r.GetSeq(), Blocked: r.GetBlocked(), SinceWallMs: r.GetSinceWallMs(),
		SlashingProtection: r.GetSlashingProtection(), Remote: r.GetRemote(), Pool: r.GetPool(),
		SinceMs: r.GetSinceMs(),
	}
}

func copyAllocation(a *fsmpb.Allocation) *fsmpb.Allocation {
	return &fsmpb.Allocation{
		Pod:             a.GetPod(),
		State:           a.GetState(),
		Fence:           a.GetFence(),
		Keys:            slices.Clone(a.GetKeys()),
		SinceWallMs:     a.GetSinceWallMs(),
		Proof:           a.GetProof(),
		FreeAtMs:        a.GetFreeAtMs(),
		Node:            a.GetNode(),
		NodeUid:         a.GetNodeUid(),
		KubernetesUid:   a.GetKubernetesUid(),
		Code:            a.GetCode(),
		Detail:          a.GetDetail(),
		LeaseUntilMs:    a.GetLeaseUntilMs(),
		LeaseWaitMs:     a.GetLeaseWaitMs(),
		Remote:          a.GetRemote(),
		Pool:            a.GetPool(),
		WithheldUntilMs: a.GetWithheldUntilMs(),
	}
}

func copyPool(p *fsmpb.Pool) *fsmpb.Pool {
	return &fsmpb.Pool{
		Id:                     p.GetId(),
		Name:                   p.GetName(),
		Settings:               p.GetSettings(),
		Counted:                p.GetCounted(),
		Deleted:                p.GetDeleted(),
		Terms:                  p.GetTerms(),
		AddedTerms:             p.GetAddedTerms(),
		KeystoresAllowedBy:     p.GetKeystoresAllowedBy(),
		KeystoresAllowedWallMs: p.GetKeystoresAllowedWallMs(),
		Disputed:               p.GetDisputed(),
	}
}

func copyDeposit(d *fsmpb.Deposit) *fsmpb.Deposit {
	return &fsmpb.Deposit{
		Pubkey:         d.GetPubkey(),
		State:          d.GetState(),
		Seq:            d.GetSeq(),
		AmountGwei:     d.GetAmountGwei(),
		Credentials:    d.GetCredentials(),
		Signature:      d.GetSignature(),
		ChainId:        d.GetChainId(),
		Account:        d.GetAccount(),
		Attempts:       slices.Clone(d.GetAttempts()),
		BlockNumber:    d.GetBlockNumber(),
		BlockHash:      d.GetBlockHash(),
		TxHash:         d.GetTxHash(),
		Losses:         slices.Clone(d.GetLosses()),
		SignedAtMs:     d.GetSignedAtMs(),
		PlannedWallMs:  d.GetPlannedWallMs(),
		SignedWallMs:   d.GetSignedWallMs(),
		SentWallMs:     d.GetSentWallMs(),
		ReplacedWallMs: d.GetReplacedWallMs(),
		MinedWallMs:    d.GetMinedWallMs(),
		FinalWallMs:    d.GetFinalWallMs(),
		Pool:           d.GetPool(),
	}
}

// copyMeta returns a copy of m that one log entry may modify. KeyCounts, DepositCounts and Seal are
// copied deeply, because commands change them in place. The other nested values are shared with m,
// because commands only replace them as a whole.
func copyMeta(m *fsmpb.Meta) *fsmpb.Meta {
	c := &fsmpb.Meta{
		ClusterId:             m.GetClusterId(),
		Session:               m.GetSession(),
		SessionNode:           m.GetSessionNode(),
		ClusterTimeMs:         m.GetClusterTimeMs(),
		Fence:                 m.GetFence(),
		NextIndex:             m.GetNextIndex(),
		NextKey:               m.GetNextKey(),
		NextRequest:           m.GetNextRequest(),
		NextDeposit:           m.GetNextDeposit(),
		NextAudit:             m.GetNextAudit(),
		FirstAudit:            m.GetFirstAudit(),
		FeatureLevel:          m.GetFeatureLevel(),
		KeyCounts:             slices.Clone(m.GetKeyCounts()),
		DepositCounts:         slices.Clone(m.GetDepositCounts()),
		AppliedIndex:          m.GetAppliedIndex(),
		AppliedTerm:           m.GetAppliedTerm(),
		SeedSearch:            m.GetSeedSearch(),
		FinalBlock:            m.GetFinalBlock(),
		Seal:                  copySeal(m.GetSeal()),
		AuditAnchor:           m.GetAuditAnchor(),
		AuditKept:             m.GetAuditKept(),
		AuditRefusals:         m.GetAuditRefusals(),
		AuditRefusalsAtMs:     m.GetAuditRefusalsAtMs(),
		AuditLeftOut:          m.GetAuditLeftOut(),
		Generation:            m.GetGeneration(),
		RunningHash:           m.GetRunningHash(),
		Mark:                  m.GetMark(),
		Restore:               m.GetRestore(),
		NextSigningRefusal:    m.GetNextSigningRefusal(),
		Staging:               m.GetStaging(),
		NextRemotePod:         m.GetNextRemotePod(),
		Offers:                m.GetOffers(),
		Network:               m.GetNetwork(),
		LastUnnamedGeneration: m.GetLastUnnamedGeneration(),
		LiftedSuspensions:     m.GetLiftedSuspensions(),
		HighestJustified:      m.GetHighestJustified(),
		FormerJustified:       m.GetFormerJustified(),
		Izar:                  m.GetIzar(),
		GraveChanges:          m.GetGraveChanges(),
		LastWithdrawal:        m.GetLastWithdrawal(),
	}
	if unknown := m.ProtoReflect().GetUnknown(); len(unknown) > 0 {
		// Counters that a later version has added must be kept.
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
		c.Versions = append(c.Versions, &fsmpb.DataKeyUse{
			Version: t.GetVersion(),
			Records: t.GetRecords(),
			Uses:    t.GetUses(),
		})
	}
	return c
}

// hasRows reports whether a table has at least one row.
func (w *entryTxn) hasRows(t anyTable) bool {
	row, err := w.txn.Lowest(t.describe().name, indexID)
	return err != nil || row != nil
}

// clusterSecond returns the current second of cluster time, counted from 1. It returns 0 until the
// rule [proofsAreDated] applies.
func (w *entryTxn) clusterSecond() uint32 {
	if !w.follows(proofsAreDated) {
		return 0
	}
	return uint32(min(w.meta.GetClusterTimeMs()/1000+1, math.MaxUint32))
}
