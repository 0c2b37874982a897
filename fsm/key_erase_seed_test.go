package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// seedImport imports the post-quantum key whose first half consists of this letter.
func seedImport(key []byte, letter byte) *fsmpb.ImportPQKey {
	return &fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
		Parameter: slices.Repeat([]byte{letter}, parameterLength), Pubkey: key, Scheme: PQScheme, ChainId: 1,
		LogLeaves: fullHeight, LogSlots: fullHeight, Sealed: ciphertextUnder(1, "account seed "+string(letter)),
	}}
}

func (r *replica) exportWithSeeds(id string, key []byte) {
	r.t.Helper()
	c := &fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: id, Force: true, Again: true}
	for _, k := range r.View().PQKeysToExport(key) {
		c.PqParameters = append(c.PqParameters, k.GetParameter())
	}
	r.ok(c)
}

func (r *replica) requireSeedsErased(key []byte) {
	r.t.Helper()
	require.True(r.t, IsSeedErased(r.View().PQKeyOf(key)))
	require.NotContains(r.t, string(snapshot(r.t, r.View())), "account seed ")
	require.Empty(r.t, slices.Collect(r.View().LostSeeds()))
	require.NoError(r.t, r.View().Check())
}

func TestSeedIsErasedOnlyAfterItsOwnExport(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(*replica) []byte{
		"derived key":  func(r *replica) []byte { return r.addFreeKeys(1)[0] },
		"imported key": func(r *replica) []byte { r.importFree(pubkey(100)); return pubkey(100) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			key := add(r)
			r.ok(seedImport(key, 'a'))
			r.ok(seedImport(key, 'b'))
			r.requireErasureRefused("erasure-of-staked", erasureOf(key, "e"))
			r.exportAs("e", key)
			r.requireErasureRefused("pq-seed-unexported", erasureOf(key, "e"))
			r.exportWithSeeds("e", key)
			r.exportAs("e", key)
			r.requireErasureRefused("pq-seed-unexported", erasureOf(key, "e"))
			r.exportWithSeeds("e", key)
			r.requireErasureRefused("erasure-unconfirmed", erasureOf(key))

			r.ok(erasureOf(key, "e"))
			r.requireSeedsErased(key)
			require.Empty(t, r.View().Key(key).GetSealed())
			erased := digest(r.View())
			r.ok(erasureOf(key))
			require.Equal(t, erased, digest(r.View()), "a repetition changes nothing")
		})
	}
}

func TestSeedIsErasedAfterTheWithdrawal(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeKeys(1)[0]
	r.ok(seedImport(key, 'a'))
	r.retire(RetiredExited, key)
	r.requireErasureRefused("erasure-of-retired", erasureOf(key))
	r.observeStatus(key, "withdrawal_done")
	r.ok(erasureOf(key))
	r.requireSeedsErased(key)
}

func TestExportNeedsAReplacedKeyThatTheChainHas(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeKeys(1)[0]
	r.ok(seedImport(key, 'a'))
	r.ok(seedImport(key, 'b'))
	r.exportWithSeeds("e", key)
	r.ok(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{{
		Pubkey: key, Registered: &fsmpb.PQRequest{PublicKey: slices.Repeat([]byte{'a'}, pqKeyLength)},
	}}})
	r.requireErasureRefused("pq-seed-unexported", erasureOf(key, "e"))
}

func TestSeedErasureSurvivesRestores(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeKeys(1)[0]
	without := snapshot(t, r.View())
	r.ok(seedImport(key, 'a'))
	with := snapshot(t, r.View())
	r.exportWithSeeds("e", key)
	r.ok(erasureOf(key, "e"))
	erased := snapshot(t, r.View())
	r.ok(seedImport(key, 'a'))
	importedAgain := snapshot(t, r.View())
	r.requireErasureRefused("pq-seed-unexported", erasureOf(key, "e"))
	r.exportWithSeeds("e", key)
	r.ok(erasureOf(key, "e"))
	for i, backup := range [][]byte{erased, without, importedAgain, with} {
		r.restoreAndBegin(hexName([]byte{byte(i)}), backup)
		r.requireSeedsErased(key)
		require.Equal(t, i >= 2, slices.ContainsFunc(slices.Collect(r.View().KeptErased()), func(pubkey []byte) bool {
			return slices.Equal(pubkey, key)
		}), "backup %d", i)
	}
}

func TestRestoreKeepsASeedThatWasImportedAfterItsErasure(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeKeys(1)[0]
	r.ok(seedImport(key, 'a'))
	r.exportWithSeeds("e", key)
	r.ok(erasureOf(key, "e"))
	erased := snapshot(t, r.View())
	r.ok(seedImport(key, 'a'))
	later := r.View()

	r.restoreAndBegin("older", erased)
	require.Equal(t, [][]byte{key}, slices.Collect(later.DiscardedSeeds(r.View())))
	require.Equal(t, [][]byte{key}, slices.Collect(r.View().LostSeeds()))
	r.restoreAndBegin("newer", snapshot(t, later))
	require.True(t, HasPQSecret(r.View().PQKeyOf(key)))
	require.Empty(t, slices.Collect(later.DiscardedSeeds(r.View())))
	require.Empty(t, slices.Collect(r.View().LostSeeds()))
}

func TestSeedIsReencryptedUnlessItWasErased(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeKeys(1)[0]
	r.ok(seedImport(key, 'a'))
	reseal := func() *fsmpb.Reseal {
		k := r.View().PQKeyOf(key)
		return &fsmpb.Reseal{Records: []*fsmpb.Resealed{{
			PqParameter: k.GetParameter(), OldSha256: sumOf(k.GetSealed()),
			Sealed: slices.Concat(k.GetSealed(), []byte("+")),
		}}}
	}
	first := reseal()
	require.Equal(t, Resealed(1), r.ok(first))
	require.Equal(t, first.GetRecords()[0].GetSealed(), r.View().PQKeyOf(key).GetSealed())
	require.Len(t, slices.Collect(r.View().PQKeysEncryptedBelow(2)), 1)
	require.Empty(t, slices.Collect(r.View().PQKeysEncryptedBelow(1)))

	late := reseal()
	r.exportWithSeeds("e", key)
	r.ok(erasureOf(key, "e"))
	require.Equal(t, Resealed(0), r.ok(late))
	r.requireSeedsErased(key)
}

func TestOnlyItsHistoryMakesAnExportedKeyCompleteAgain(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addValidator(0, "", customer)
	r.confirm(key, 0)
	r.ok(seedImport(key, 'a'))
	mayLackLeaves := func() bool { return r.View().MayLackLeaves(r.View().PQKeyOf(key)) }
	r.exportWithSeeds("e", key)
	r.exportAs("e", key)
	require.False(t, mayLackLeaves(), "the export can be repeated")
	r.importFree(key)
	require.True(t, mayLackLeaves())
	r.exportAs("f", key)
	require.True(t, mayLackLeaves())
	r.ok(seedImport(key, 'a'))
	require.False(t, mayLackLeaves())
}

func TestRequestedKeyOfTheSeedLeavesBeforeAnErasure(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addValidator(0, "", customer)
	r.confirm(key, 0)
	r.writePQRequest(key, requestFor(r.buildPQKey(key, 0), 0))
	r.exportAs("e", key)
	r.requireErasureRefused("pq-seed-unexported", erasureOf(key, "e"))
	r.exportWithSeeds("e", key)
	require.Equal(t, []uint32{0, firstDutyLeaf + leavesPerSlot - 1}, leavesOf(r.View().PQKeyOf(key)))
	r.ok(erasureOf(key, "e"))
}
