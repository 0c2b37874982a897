package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The files restore_*.go replace the state with a backup, which has the format of a snapshot. This
// is done with commands in the log, and not with Raft's own restore. If the leader died during a
// Raft restore, it would leave a node whose log and state disagree.
//
// The chain, the pods and Kubernetes do not go back in time with the state. Three terms are used
// below. The restored state comes from the backup. The discarded state is the state that the
// restore replaces, and may be empty. The lost history is everything that happened after the backup
// was made. The discarded state may reflect all, some or none of the lost history.
//
// # States and transitions
//
//	from         to           command         effect
//	any          uploading    StageRestore    The parts of the backup are stored. The state works
//	                                          as before.
//	uploading    (as before)  AbandonRestore  The parts are dropped. A new leadership session
//	                                          drops them too.
//	uploading    unconfirmed  FinishRestore   The backup is decoded, made safe by rewind, and
//	                                          replaces the state.
//	unconfirmed  (the same)   SettleAccount   The next nonce of an account is known again. The
//	                                          seed search starts over.
//	unconfirmed  (the same)   AdoptKeys       The seed search adopts the keys that the lost
//	                                          history paid for.
//	unconfirmed  confirmed    ConfirmRestore  An operator vouches for the pods. The restored keys
//	                                          can now leave quarantine.
//
// The seed search looks on the chain for deposits of keys that derive from the cluster's seed. A
// funding account is settled once its next nonce is known again.
//
// ConfirmRestore is refused until the accounts are settled and the seed search has finished.
// [View.RestoreMissing] lists what is still needed, and a cluster that never made a deposit needs
// no search. Tokens stay suspended until each is confirmed by a ConfirmToken.
//
// # Invariants
//
//   - While a restore is unconfirmed, no key is generated, free, held or shared, no request is
//     pending, no new deposit is planned, and no logical cloud has a key. The table of commands
//     says which commands may run.
//   - Fencing tokens, generations and seed indexes jump ahead of both states, so that the numbers
//     of the lost history are not reused.
//   - A deposit that was signed before the backup may be sent again or replaced, but never gets a
//     new nonce. Whatever happened after the backup, its nonce is either still reserved for it or
//     already used. If the deposit can no longer be included, its key is retired.
//   - Signing histories do not decrease. A key or an account that either state had blocked stays
//     blocked (restore_blocks.go).
//   - No transaction is signed until an operator asks for the confirmation, and no key is paid for
//     in place of one that only waits for an operator (restore_money.go).
//   - A keystore that the discarded state knew in a pod is listed for that pod, or paused
//     (restore_keystores.go).
//   - An order (deposits yet to be signed) that the restore may have brought back is not paid
//     before an operator resumes deposits (restore_hold.go).
//   - Nothing that an operator had taken back is granted, redirected or deleted without her choice
//     (restore_revocations.go).
//   - Unknown pods may have signed until the confirmation. That fact is stored once, in the record
//     of the restore. The gate derives the wait for secrets from it (key_gate.go), and the signer
//     derives its low watermark from it (restore_watermark.go).
//
// One case is not covered. A transaction of the lost history can reappear later and take a nonce.
// That cannot pay for a key twice. The cluster then stops making deposits from that funding
// account.

// Restored is the result of a FinishRestore command. It is the number of the restore.
type Restored uint64

// finishRestore replaces the state with the uploaded backup, after [restoreTxn.rewind] has made the
// backup safe to use. It also ends the leadership session. Repeating the last restore changes
// nothing. If the command is refused, the uploaded backup stays stored.
//
// All versions of the program must reach the same result, so this command does not validate the
// backup. The leader runs [checkBackup] before it proposes the command. A node that cannot read
// the backup stops, as it does for an unreadable entry.
func (w restoreTxn) finishRestore(c *fsmpb.FinishRestore) Result {
	if r := w.meta.GetRestore(); r.GetId() != "" && r.GetId() == c.GetRestoreId() {
		return Result{Value: Restored(r.GetNumber())}
	}
	if refusal := w.checkFinish(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	s, refusal := w.decodeStaged(c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	backup := s.view()
	next := beginEntry(s.db, w.index, w.term)
	next.cmd = w.cmd
	next.replacement = s
	if refusal := next.restores().rewind(c, backup, w.entryTxn); refusal != nil {
		next.abort()
		return Result{Refusal: refusal}
	}
	// Earlier commands of this entry may have added records, which no view has seen.
	next.discarded = auditOnly(auditLogOf(w.txn), w.meta)
	w.abort()
	*w.entryTxn = *next
	return Result{Value: Restored(w.meta.GetRestore().GetNumber())}
}

// checkFinish refuses a restore if the backup was not uploaded, or if the restore would overwrite
// existing data without the operator's consent.
func (w restoreTxn) checkFinish(c *fsmpb.FinishRestore) *Refusal {
	s := w.meta.GetStaging()
	currentID := w.meta.GetClusterId()
	switch {
	case s == nil || s.GetRestoreId() != c.GetRestoreId():
		return refuseRestoreNotUploaded(truncate(c.GetRestoreId()))
	case c.GetClusterId() == "" || len(c.GetClusterId()) > maxName:
		return refuseBackupClusterMissing()
	case w.isBlank():
		return nil
	case c.GetClusterId() == currentID && !c.GetForce():
		return refuseRestoreDiscardsChanges(currentID)
	case c.GetClusterId() != currentID && c.GetReplaces() != currentID:
		return refuseRestoreReplacesCluster(currentID, c.GetClusterId())
	}
	return nil
}

// isBlank reports whether a restore would discard nothing of value.
func (w restoreTxn) isBlank() bool {
	return !w.hasRows(tableKeys) && !w.hasRows(tableDeposits) && !w.hasRows(tableObjects)
}

// decodeStaged reads the uploaded backup into a new store.
func (w restoreTxn) decodeStaged(c *fsmpb.FinishRestore) (*store, *Refusal) {
	staged := func() io.Reader { return w.view().Staged() }
	sum := sha256.New()
	if _, err := io.Copy(sum, staged()); err != nil || !bytes.Equal(sum.Sum(nil), c.GetSha256()) {
		return nil, refuseBackupChecksumDiffers()
	}
	s, err := decodeSnapshot(staged())
	if err != nil {
		w.unreadable = fmt.Errorf("the backup that the leader restores: %w", err)
		return nil, refuseBackupUnreadable()
	}
	return s, s.checkIdentity(c.GetClusterId(), c.GetIndex(), w.meta.GetFeatureLevel())
}

func decodeSnapshot(in io.Reader) (*store, error) {
	s := newStore()
	txn := s.db.Txn(true)
	if err := readSnapshot(txn, in); err != nil {
		txn.Abort()
		return nil, err
	}
	txn.Commit()
	return s, nil
}

// checkIdentity refuses a backup whose cluster ID or Raft index differs from the given ones, or
// that needs a higher feature level than the cluster has.
func (s *store) checkIdentity(clusterID string, index uint64, level uint32) *Refusal {
	m := s.view().Meta()
	switch {
	case m.GetClusterId() != clusterID || m.GetAppliedIndex() != index:
		return refuseBackupDiffers()
	case m.GetFeatureLevel() > level:
		return refuseBackupLevelHigh(m.GetFeatureLevel(), level)
	}
	return nil
}

// checkBackup returns the state in a backup. It checks the invariants ([View.Check]), because a
// state that violates them could crash every node again and again. The argument level is the
// cluster's feature level. The error wraps a [*Refusal], [ErrDamaged] or [ErrUnknownCommand].
//
// The leader checks a backup before it proposes a restore. The check is not part of applying the
// command, because its result depends on the version of the program, which can differ between
// members.
func checkBackup(in io.Reader, clusterID string, index uint64, level uint32) (*store, error) {
	s, err := decodeSnapshot(in)
	if err != nil {
		return nil, fmt.Errorf("the state in the backup: %w", err)
	}
	if refusal := s.checkIdentity(clusterID, index, level); refusal != nil {
		return nil, refusal
	}
	if err := s.view().Check(); err != nil {
		return nil, fmt.Errorf("the state in the backup contradicts itself: %w: %w", ErrDamaged, err)
	}
	return s, nil
}

// These constants say how far a restore advances the counters for fencing tokens, generations of
// logical clouds and key derivation indexes. The jump skips the numbers that may have been used
// since the backup was made. Fencing tokens and generations are also raised to a minimum that is
// computed from the wall clock. That keeps two clusters that are restored from the same backup from
// using the same numbers.
const (
	latestWallMS = 1 << 44
	// fenceShift reserves 2^8 fencing tokens for each millisecond of the wall clock. The clock is
	// capped at latestWallMS, so the tokens stay below 2^53.
	fenceShift     = 8
	fenceLeap      = 1 << 32
	generationLeap = 1 << 20

	// IndexLeap is the number of key derivation indexes that a restore skips, because they may have
	// been used after the backup.
	IndexLeap = 100_000
)

// skipUsedNumbers makes sure that a restore reuses no fencing token, generation or seed index. It
// advances these counters past their values in both the backup and the discarded state (old). The
// discarded state matters because the same backup may be restored twice.
func (w restoreTxn) skipUsedNumbers(old *entryTxn) *Refusal {
	was := old.meta
	r := w.meta.GetRestore()
	at := uint64(min(max(0, w.cmd.GetWallMs()), latestWallMS))
	w.meta.Fence = max(max(w.meta.GetFence(), was.GetFence())+fenceLeap, at<<fenceShift)
	r.FirstGeneration = w.meta.GetGeneration() + 1
	w.meta.Generation = max(max(w.meta.GetGeneration(), was.GetGeneration())+generationLeap, at)
	r.NextGeneration = w.meta.GetGeneration() + 1
	next := w.meta.GetNextIndex()
	r.FirstIndex = next
	seed := w.seal().secret(SecretSeed)
	discardedSeed := old.seal().secret(SecretSeed)
	if seed != nil && seed.GetFingerprint() == discardedSeed.GetFingerprint() {
		next = max(next, was.GetNextIndex())
	}
	if next+IndexLeap > maxIndex {
		return refuseSeedExhausted(next)
	}
	w.meta.NextIndex = next + IndexLeap
	r.NextIndex = w.meta.GetNextIndex()
	return nil
}

// keepMembership copies the data that a restore must not roll back from the state that is being
// replaced (old): the members, the feature level, and the running hash with which members check
// that their states agree.
func (w restoreTxn) keepMembership(old *entryTxn) {
	for _, m := range collectRows(rowsFrom(w.txn, tableMembers, nil)) {
		mustDelete(w.txn, tableMembers, m)
	}
	for m := range rowsFrom(old.txn, tableMembers, nil) {
		mustInsert(w.txn, tableMembers, m)
	}
	w.meta.FeatureLevel = old.meta.GetFeatureLevel()
	w.meta.RunningHash = old.meta.GetRunningHash()
	w.meta.Mark = old.meta.GetMark()
	w.meta.Session = 0
	w.meta.SessionNode = ""
}

// recordRestore writes the audit record of the restore. The record states where the audit logs of
// the backup and of the discarded state ended.
func (w restoreTxn) recordRestore(c *fsmpb.FinishRestore, old *entryTxn) {
	detail := audit.Restore{
		Number:          w.meta.GetRestore().GetNumber(),
		BackupIndex:     c.GetIndex(),
		BackupTime:      audit.Time(c.GetMadeWallMs()),
		BackupHead:      auditHead(w.txn, w.meta),
		ReplacedCluster: old.meta.GetClusterId(),
		ReplacedIndex:   w.index - 1,
		ReplacedHead:    auditHead(old.txn, old.meta),
	}
	w.record(auditaction.RestoreFinish, w.meta.GetClusterId(), detail.String())
}

// beginRestore records the restore, which is unconfirmed from now on.
func (w restoreTxn) beginRestore(c *fsmpb.FinishRestore, old *entryTxn) {
	was := w.meta.GetRestore()
	depositedBefore := was.GetOpen() && was.GetDeposited()
	w.meta.Restore = &fsmpb.Restore{
		Number: max(was.GetNumber(), old.meta.GetRestore().GetNumber()) + 1, Open: true, Id: c.GetRestoreId(),
		MadeWallMs: c.GetMadeWallMs(), Index: c.GetIndex(), ClusterTimeMs: w.meta.GetClusterTimeMs(),
		By: truncate(w.cmd.GetCaller().GetName()), WallMs: w.cmd.GetWallMs(),
		Deposited:       w.hasDeposited() || depositedBefore,
		ReplacedCluster: old.meta.GetClusterId(), ReplacedIndex: w.index - 1,
	}
}

// hasDeposited reports whether the state shows that the cluster has made deposits or searched for
// them.
func (w restoreTxn) hasDeposited() bool {
	return w.meta.GetSeedSearch() != nil || w.meta.GetFinalBlock() != nil ||
		w.hasRows(tableAccounts) || w.hasRows(tableDeposits)
}

// checkRestore checks that nothing can be assigned, signed or applied while a restore is
// unconfirmed, and that each key's Restored flag is consistent with the key's state.
func (c *invariantChecker) checkRestore() {
	open := isRestoreOpen(c.meta)
	for k := range c.view.Keys(nil) {
		c.checkRestoredMark(open, k)
	}
	if !open {
		return
	}
	for r := range c.view.Requests() {
		c.failf("pod %s waits for keys while a restore is open", r.GetPod().FullName())
	}
	for a := range c.view.Allocations() {
		if a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_RESTING || a.GetLeaseUntilMs() != 0 {
			c.failf("allocation %s is %v while a restore is open, its lease runs until %d ms",
				a.GetPod().FullName(), a.GetState(), a.GetLeaseUntilMs())
		}
	}
	for d := range c.view.Deposits(nil) {
		if isUnpaid(d) {
			c.failf("a deposit for %x is planned while a restore is open", d.GetPubkey())
		}
	}
	for cloud := range c.view.AllClouds() {
		if cloud.GetKey() != nil {
			c.failf("cloud %s/%s has a key while a restore is open", cloud.GetProject(), cloud.GetMetadata().GetName())
		}
	}
}

// checkRestoredMark checks that the field Restored of a key fits the key's state.
func (c *invariantChecker) checkRestoredMark(open bool, k *fsmpb.Key) {
	switch s := k.GetState(); {
	case s == fsmpb.KeyState_KEY_STATE_GENERATED, s == fsmpb.KeyState_KEY_STATE_FREE,
		s == fsmpb.KeyState_KEY_STATE_HELD, s == fsmpb.KeyState_KEY_STATE_SHARED:
		if open || k.GetRestored() {
			c.failf("key %x is %v, restored: %t, while a restore is open: %t", k.GetPubkey(), s, k.GetRestored(), open)
		}
	case s == fsmpb.KeyState_KEY_STATE_DEPOSITING:
		planned := isPlanned(c.view.Deposit(k.GetPubkey()))
		lacksMark := open && !k.GetRestored()
		staleMark := !open && k.GetRestored() && planned
		if lacksMark || staleMark {
			c.failf("key %x with a deposit on its way, restored: %t, while a restore is open: %t",
				k.GetPubkey(), k.GetRestored(), open)
		}
	case IsQuarantinedWithoutPod(k):
		c.checkQuarantinedMark(open, k)
	case k.GetRestored():
		c.failf("key %x is %v and marked as restored", k.GetPubkey(), s)
	}
}

// checkQuarantinedMark checks a quarantined key that belongs to no pod. Such a quarantine has only
// two valid causes: a validator client outside the cluster may have the key, or a restore has set
// the key's Restored flag. In the second case, the key must have no proof of termination while the
// restore is unconfirmed (open), and must have one afterwards.
func (c *invariantChecker) checkQuarantinedMark(open bool, k *fsmpb.Key) {
	withoutCause := !k.GetRestored() && !IsFromOutside(k)
	proofMismatch := k.GetRestored() && open == (k.GetProof() != nil)
	if withoutCause || proofMismatch {
		c.failf("key %x rests in no allocation, restored: %t, by the proof %v, while a restore is open: %t",
			k.GetPubkey(), k.GetRestored(), k.GetProof(), open)
	}
}
