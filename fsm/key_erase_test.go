package fsm

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func erasureOf(key []byte, openedExports ...string) *fsmpb.EraseKeys {
	return &fsmpb.EraseKeys{Pubkeys: [][]byte{key}, OpenedExports: openedExports}
}

func (r *replica) importFree(key []byte) {
	r.t.Helper()
	require.Equal(r.t, Imported{true}, r.importNew(key))
	r.confirm(key, 0)
}

func (r *replica) exportAs(id string, key []byte) {
	r.t.Helper()
	r.ok(&fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: id, Force: true, Again: true})
}

func (r *replica) observeStatus(key []byte, status string) {
	r.t.Helper()
	r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: key, Status: status}}})
}

func (r *replica) requireErasureRefused(reason string, c *fsmpb.EraseKeys) {
	r.t.Helper()
	before := digestWithoutAudit(r.View())
	refusal := r.do(c).Refusal
	require.NotNil(r.t, refusal, reason)
	require.Contains(r.t, refusal.Detail, reason)
	require.Equal(r.t, before, digestWithoutAudit(r.View()))
}

func (r *replica) requireErased(key []byte, reason string) {
	r.t.Helper()
	require.True(r.t, IsErased(r.View().Key(key)))
	require.Equal(r.t, reason, r.View().Key(key).GetRetiredReason())
	require.NotContains(r.t, string(snapshot(r.t, r.View())), string(importOf(key).GetKeys()[0].GetSealed()))
	require.NoError(r.t, r.View().Check())
}

func exitOf(key []byte) *fsmpb.AllowExits {
	return &fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: key, Submit: true}}}
}

func TestErasureNeedsTheLatestExportOpened(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	derived := r.addFreeKeys(1)[0]
	key := pubkey(100)
	r.importFree(key)
	r.requireErasureRefused("erasure-of-staked", erasureOf(key, ""))
	r.exportAs("first", key)
	r.exportAs("first", derived)
	r.requireErasureRefused("erasure-unconfirmed", erasureOf(key))
	r.requireErasureRefused("erasure-of-derived",
		&fsmpb.EraseKeys{Pubkeys: [][]byte{key, derived}, OpenedExports: []string{"first"}})
	r.requireErasureRefused("key-unknown", erasureOf(pubkey(101)))
	r.requireErasureRefused("erasure-count-invalid", &fsmpb.EraseKeys{})
	r.exportAs("second", key)
	r.requireErasureRefused("erasure-unconfirmed", erasureOf(key, "first"))

	history := r.View().SigningHistory(key)
	r.ok(erasureOf(key, "second"))
	r.requireErased(key, RetiredExported)
	require.Same(t, history, r.View().SigningHistory(key))
	records := r.View().RecordsOfKey(r.View().Key(key)).Records
	require.Equal(t, "key.import", records[0].GetAction())
	require.Equal(t, "key.erase", records[len(records)-1].GetAction())

	erased := digest(r.View())
	r.ok(erasureOf(key))
	require.Equal(t, erased, digest(r.View()), "a repetition changes nothing")
	r.refused(WrongState, &fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: "second"})
	r.refused(WrongState, exitOf(key))

	r.importFree(key)
	require.Nil(t, r.View().Erasure(key))
	r.requireErasureRefused("erasure-of-staked", erasureOf(key, "second"))
}

func TestErasureWaitsForTheWithdrawal(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := pubkey(100)
	r.importFree(key)
	r.observeStatus(key, "withdrawal_done")
	r.requireErasureRefused("erasure-of-staked", erasureOf(key))
	// Old leaders recorded this reason although the stake had not been paid out.
	r.observeStatus(key, "withdrawal_possible")
	r.retire(RetiredWithdrawn, key)
	r.requireErasureRefused("erasure-of-retired", erasureOf(key, "seen"))
	r.observeStatus(key, "withdrawal_done")
	r.ok(erasureOf(key))
	require.Equal(t, Imported{false}, r.importNew(key))
	r.requireErased(key, RetiredWithdrawn)
}

func TestErasureWaitsForAnExit(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := pubkey(100)
	r.importFree(key)
	r.exportAs("e", key)
	r.ok(exitOf(key))
	r.requireErasureRefused("erasure-during-exit", erasureOf(key, "e"))
	r.observeStatus(key, "active_exiting")
	r.ok(erasureOf(key, "e"))
}

func TestErasureNeedsItsFeatureLevel(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, SplitLevel)
	key := pubkey(100)
	r.importFree(key)
	r.exportAs("e", key)
	r.refused(FeatureRefused, erasureOf(key, "e"))
}

func TestErasureIgnoresALateReencryption(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := pubkey(100)
	r.importFree(key)
	late := &fsmpb.Resealed{
		Pubkey: key, OldSha256: sumOf(r.View().Key(key).GetSealed()), Sealed: ciphertextUnder(1, "again"),
	}
	r.exportAs("e", key)
	r.ok(erasureOf(key, "e"))
	require.Equal(t, Resealed(0), r.ok(&fsmpb.Reseal{Records: []*fsmpb.Resealed{late}}))
}

func TestErasureSurvivesRestores(t *testing.T) {
	t.Parallel()
	key := pubkey(100)
	for reason, leave := range map[string]func(*replica){
		RetiredExported: func(r *replica) { r.exportAs("e", key) },
		RetiredExited: func(r *replica) {
			r.retire(RetiredExited, key)
			r.observeStatus(key, "withdrawal_done")
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.putPool("a")
			without := snapshot(t, r.View())
			c := importOf(key)
			c.Pool = "a"
			r.ok(c)
			r.confirm(key, 0)
			r.ok(remoteIn("a", "p", 1))
			r.ok(exitOf(key))
			inUse := snapshot(t, r.View())
			r.ok(&fsmpb.DropRejectedExit{Pubkey: key})
			leave(r)
			r.ok(erasureOf(key, "e"))
			for i, backup := range [][]byte{without, inUse, snapshot(t, r.View())} {
				r.restoreAndBegin(hexName([]byte{byte(i)}), backup)
				r.requireErased(key, reason)
				require.Equal(t, "a", r.View().PoolOf(r.View().Key(key)))
				require.EqualValues(t, 1, r.View().Pool("a").GetCounted(), "no deposit replaces the key")
				require.Empty(t, r.View().Meta().GetRestore().GetFirstDiscardedImports())
				require.Nil(t, r.View().SubmittedExit(key))
			}
		})
	}
}

func TestErasureSparesTheBackupOfAnotherCluster(t *testing.T) {
	t.Parallel()
	key := pubkey(100)
	other := newReplicaOf(t, "other", FeatureLevel)
	other.importFree(key)
	r := newReplica(t)
	r.importFree(key)
	r.exportAs("e", key)
	r.ok(erasureOf(key, "e"))
	backup := snapshot(t, other.View())
	r.ok(&fsmpb.StageRestore{RestoreId: "r", Data: backup})
	r.ok(&fsmpb.FinishRestore{
		RestoreId: "r", Sha256: sumOf(backup), Index: other.View().Meta().GetAppliedIndex(),
		ClusterId: "other", Replaces: r.View().Meta().GetClusterId(),
	})
	require.NotEmpty(t, r.View().Key(key).GetSealed())
}

func TestErasureIsRefusedAfterAnUndoneImport(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := pubkey(100)
	r.importFree(key)
	r.exportAs("e", key)
	backup := r.View()
	r.importFree(key)
	r.restoreAndConfirm(backup)
	r.requireErasureRefused("erasure-after-undone-import", erasureOf(key, "e"))
	r.importFree(key)
	r.exportAs("later", key)
	r.ok(erasureOf(key, "later"))
}

func TestErasureIsRefusedAfterEveryUndoneImport(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	others := pubkeys(1000, maxDiscardedImports)
	key := slices.Repeat([]byte{0xff}, PubkeyLength) // It comes after all others.
	untouched := slices.Repeat([]byte{0xfe}, PubkeyLength)
	for _, each := range [][]byte{key, untouched} {
		r.importFree(each)
		r.exportAs("e", each)
	}
	backup := r.View()
	r.importNew(append(others, key)...)
	for range 2 { // The second restore has only what the first has noted.
		r.restoreAndConfirm(backup)
		require.NotContains(t, r.View().Meta().GetRestore().GetFirstDiscardedImports(), key)
		r.requireErasureRefused("erasure-after-undone-import", erasureOf(key, "e"))
	}
	read, err := decodeSnapshot(bytes.NewReader(snapshot(t, r.View())))
	require.NoError(t, err)
	require.NotNil(t, rowByID(read.view().txn, tableUndoneImports, key))
	r.ok(erasureOf(untouched, "e"))
}

func TestRestoreNamesTheKeysOfItsBackupThatStayErased(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(100, 3)
	erase := func(key []byte) {
		r.exportAs("e", key)
		r.ok(erasureOf(key, "e"))
	}
	keptErased := func() [][]byte { return slices.Collect(r.View().KeptErased()) }
	r.importFree(keys[0])
	erase(keys[0])
	r.importFree(keys[1])
	backup := r.View()
	r.importFree(keys[2])
	erase(keys[1])
	erase(keys[2])
	require.Empty(t, keptErased())
	for range 2 {
		r.restoreAndConfirm(backup)
		require.Equal(t, keys[1:2], keptErased(), "the backup has no secret of the others")
	}
	r.restoreAndConfirm(r.View())
	require.Empty(t, keptErased())

	r.restoreAndConfirm(backup)
	r.importNew(keys[1])
	require.Empty(t, keptErased())
}
