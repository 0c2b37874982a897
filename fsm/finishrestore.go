package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Restored is the value of a FinishRestore command: the number of the restore.
type Restored uint64

// finishRestore replaces the state by the uploaded backup, after [entryTxn.rewind]. It refuses
// only what all versions of the program refuse; the upload is kept then. The leader has checked
// before that the backup is readable and valid ([CheckBackup]): a node that cannot read it stops,
// as with an unreadable entry. Repeating the last restore is safe. No session is open afterwards.
func (w *entryTxn) finishRestore(c *fsmpb.FinishRestore) Result {
	if r := w.meta.GetRestore(); r.GetId() != "" && r.GetId() == c.GetRestoreId() {
		return Result{Value: Restored(r.GetNumber())}
	}
	if no := w.checkFinish(c); no != nil {
		return Result{Refusal: no}
	}
	s, no := w.decodeStaged(c)
	if no != nil {
		return Result{Refusal: no}
	}
	next := beginEntry(s.db, w.index, w.term)
	next.cmd, next.next = w.cmd, s
	if no := next.rewind(c, w); no != nil {
		next.abort()
		return Result{Refusal: no}
	}
	w.abort()
	*w = *next
	return Result{Value: Restored(w.meta.GetRestore().GetNumber())}
}

// checkFinish refuses a restore that would discard more than its operator confirmed.
func (w *entryTxn) checkFinish(c *fsmpb.FinishRestore) *Refusal {
	s, mine := w.meta.GetStaging(), w.meta.GetClusterId()
	switch {
	case s == nil || s.GetRestoreId() != c.GetRestoreId():
		return refuseRestoreNotUploaded(truncate(c.GetRestoreId()))
	case c.GetClusterId() == "" || len(c.GetClusterId()) > maxName:
		return refuseBackupClusterMissing()
	case w.isBlank():
		return nil
	case c.GetClusterId() == mine && !c.GetForce():
		return refuseRestoreDiscardsChanges(mine)
	case c.GetClusterId() != mine && c.GetReplaces() != mine:
		return refuseRestoreReplacesCluster(mine, c.GetClusterId())
	}
	return nil
}

// isBlank reports whether a restore would discard nothing of value.
func (w *entryTxn) isBlank() bool {
	return !w.any(tableKeys) && !w.any(tableDeposits) && !w.any(tableObjects)
}

// decodeStaged reads the uploaded backup into a new store.
func (w *entryTxn) decodeStaged(c *fsmpb.FinishRestore) (*store, *Refusal) {
	staged := func() io.Reader { return (&View{txn: w.txn}).Staged() }
	sum := sha256.New()
	if _, err := io.Copy(sum, staged()); err != nil || !bytes.Equal(sum.Sum(nil), c.GetSha256()) {
		return nil, refuseBackupChecksumDiffers()
	}
	s, err := decode(staged())
	if err != nil {
		w.unreadable = fmt.Errorf("the backup that the leader restores: %w", err)
		return nil, refuseBackupUnreadable()
	}
	return s, s.checkIdentity(c.GetClusterId(), c.GetIndex(), w.meta.GetFeatureLevel())
}

func decode(in io.Reader) (*store, error) {
	s := newStore()
	txn := s.db.Txn(true)
	if err := restore(txn, in); err != nil {
		txn.Abort()
		return nil, err
	}
	txn.Commit()
	return s, nil
}

// checkIdentity refuses a state that is not the one that was announced, or that needs a higher
// feature level than the cluster has.
func (s *store) checkIdentity(clusterID string, index uint64, level uint32) *Refusal {
	m := (&View{txn: s.db.Txn(false), from: s}).Meta()
	switch {
	case m.GetClusterId() != clusterID || m.GetAppliedIndex() != index:
		return refuseBackupDiffers()
	case m.GetFeatureLevel() > level:
		return refuseBackupLevelHigh(m.GetFeatureLevel(), level)
	}
	return nil
}

// CheckBackup reads the state of a backup and checks its invariants ([View.Check]), because a
// state that violates them could stop every node repeatedly. It is called before a restore is
// proposed, and is not part of applying the command: its result depends on the version of the
// program, which can differ between members. The level is the cluster's feature level. Errors
// wrap a [*Refusal], or [ErrDamaged] or [ErrUnknownCommand] if the stream cannot be read.
func CheckBackup(in io.Reader, clusterID string, index uint64, level uint32) error {
	s, err := decode(in)
	if err != nil {
		return fmt.Errorf("the state in the backup: %w", err)
	}
	if no := s.checkIdentity(clusterID, index, level); no != nil {
		return no
	}
	if err := (&View{txn: s.db.Txn(false), from: s}).Check(); err != nil {
		return fmt.Errorf("the state in the backup contradicts itself: %w: %w", ErrDamaged, err)
	}
	return nil
}

// After a restore, counters skip the numbers that the lost history may have used. Fences and
// generations continue from the wall clock at least, so that two clusters restored from the
// same backup do not use the same ones.
const (
	latestWallMS   = 1 << 44
	fencesPerMS    = 8 // as an exponent of two; fences stay below 2^53
	fenceLeap      = 1 << 32
	generationLeap = 1 << 20

	// IndexLeap is the number of indexes of the seed that a restore skips.
	IndexLeap = 100_000
)

// skipUsedNumbers moves the counters beyond those of the backup and of the discarded state:
// the same backup may be restored twice.
func (w *entryTxn) skipUsedNumbers(old *entryTxn) *Refusal {
	was, r := old.meta, w.meta.GetRestore()
	at := uint64(min(max(0, w.cmd.GetWallMs()), latestWallMS))
	w.meta.Fence = max(max(w.meta.GetFence(), was.GetFence())+fenceLeap, at<<fencesPerMS)
	r.FirstGeneration = w.meta.GetGeneration() + 1
	w.meta.Generation = max(max(w.meta.GetGeneration(), was.GetGeneration())+generationLeap, at)
	r.NextGeneration = w.meta.GetGeneration() + 1
	next := w.meta.GetNextIndex()
	r.FirstIndex = next
	if mine, its := w.secret(SecretSeed), old.secret(SecretSeed); mine != nil && mine.GetFingerprint() == its.GetFingerprint() {
		next = max(next, was.GetNextIndex())
	}
	if next+IndexLeap > maxIndex {
		return refuseSeedExhausted(next)
	}
	w.meta.NextIndex = next + IndexLeap
	r.NextIndex = w.meta.GetNextIndex()
	return nil
}

// keepMembership keeps the members, feature level and running hash of the present cluster.
func (w *entryTxn) keepMembership(old *entryTxn) {
	for _, m := range gather(lowerBound[*fsmpb.Member](w.txn, tableMembers, nil)) {
		mustDelete(w.txn, tableMembers, m)
	}
	for m := range lowerBound[*fsmpb.Member](old.txn, tableMembers, nil) {
		mustInsert(w.txn, tableMembers, m)
	}
	w.meta.FeatureLevel, w.meta.RunningHash, w.meta.Mark = old.meta.GetFeatureLevel(), old.meta.GetRunningHash(), old.meta.GetMark()
	w.meta.Session, w.meta.SessionNode = 0, ""
}

// recordRestore records the audit heads of both histories.
func (w *entryTxn) recordRestore(c *fsmpb.FinishRestore, old *entryTxn) {
	head, lost := auditHead(w.txn, w.meta), auditHead(old.txn, old.meta)
	w.record("restore.finish", w.meta.GetClusterId(), fmt.Sprintf(
		"restore %d of the backup of index %d, made at %d ms; its audit log ended at %s; cluster %s is given up at index %d, its audit log ended at %s",
		w.meta.GetRestore().GetNumber(), c.GetIndex(), c.GetMadeWallMs(), head, old.meta.GetClusterId(), w.index-1, lost))
}

// beginRestore records the restore, which is unconfirmed from now on.
func (w *entryTxn) beginRestore(c *fsmpb.FinishRestore, old *entryTxn) {
	was := w.meta.GetRestore()
	w.meta.Restore = &fsmpb.Restore{
		Number: max(was.GetNumber(), old.meta.GetRestore().GetNumber()) + 1, Open: true, Id: c.GetRestoreId(),
		MadeWallMs: c.GetMadeWallMs(), Index: c.GetIndex(), ClusterTimeMs: w.meta.GetClusterTimeMs(),
		By: truncate(w.cmd.GetCaller().GetName()), WallMs: w.cmd.GetWallMs(),
		Deposited:       w.hasDeposited() || was.GetOpen() && was.GetDeposited(),
		ReplacedCluster: old.meta.GetClusterId(), ReplacedIndex: w.index - 1,
	}
}

// hasDeposited reports whether deposits were made or searched for.
func (w *entryTxn) hasDeposited() bool {
	return w.meta.GetSeedSearch() != nil || w.meta.GetFinalBlock() != nil ||
		w.any(tableAccounts) || w.any(tableDeposits)
}

// any reports whether a table has a row.
func (w *entryTxn) any(table string) bool {
	row, err := w.txn.Lowest(table, indexID)
	return err != nil || row != nil
}
