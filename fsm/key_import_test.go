package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func importOf(keys ...[]byte) *fsmpb.ImportKeys {
	c := &fsmpb.ImportKeys{}
	for _, k := range keys {
		c.Keys = append(c.Keys, &fsmpb.ImportedKey{Pubkey: k, Sealed: append(ciphertextUnder(1, "sealed "), k[0])})
	}
	return c
}

// importNew imports keys and returns which of them were new.
func (r *replica) importNew(keys ...[]byte) Imported {
	r.t.Helper()
	fresh, ok := r.ok(importOf(keys...)).(Imported)
	require.True(r.t, ok)
	return fresh
}

// confirm confirms as an operator that an imported key is not used elsewhere.
func (r *replica) confirm(pubkey []byte, wait uint64) {
	r.t.Helper()
	r.ok(&fsmpb.ConfirmStopped{Pubkey: pubkey, Fence: r.View().Key(pubkey).GetFence(), Proof: proof(), WaitMs: wait})
}

func TestImportedKeysStayInQuarantine(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(100, 2)
	require.Equal(t, Imported{true, true}, r.importNew(keys...))
	r.ask("a", "1", 1)
	for range 100 {
		r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	}
	require.Equal(t, 2, r.keysIn(fsmpb.KeyState_KEY_STATE_RESTING))
	require.Empty(t, r.View().Request("ns", "a").GetReserved(), "nobody gets a key whose validator may run")
	k := r.View().Key(keys[1])
	require.True(t, k.GetImported())
	require.Equal(t, append(ciphertextUnder(1, "sealed "), keys[1][0]), k.GetSealed())
	require.NotEqual(t, k.GetFence(), k.GetProofFence())
	require.Nil(t, r.View().Deposit(keys[0]))
}

func TestConfirmedKeysAreAssignedWithoutADeposit(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(100, 2)
	r.importNew(keys...)
	r.ask("a", "1", 1)
	r.confirm(keys[1], 0)
	require.Equal(t, [][]byte{keys[1]}, r.View().Allocation("ns", "a").GetKeys())
	require.Empty(t, r.toSign(), "the stake was paid elsewhere")

	// From now on it is a key like others: its next quarantine depends on its pod.
	r.free("a", nil, 0)
	k := r.View().Key(keys[1])
	r.refused(NotFound, &fsmpb.ConfirmStopped{Pubkey: keys[1], Fence: k.GetFence(), Proof: proof()})
	require.Equal(t, "1", r.holder(keys[1]))
	r.free("a", proof(), 0)
	require.Equal(t, [][]byte{keys[1]}, r.ask("b", "1", 1).Allocation.GetKeys())
	require.NotEmpty(t, r.View().Key(keys[1]).GetSealed(), "the secret stays")
	require.Equal(t, 1, r.keysIn(fsmpb.KeyState_KEY_STATE_RESTING), "the other key still rests")
}

func TestConfirmedKeysStayQuarantinedInClusterTime(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(100, 3)
	r.importNew(keys...)
	r.ok(&fsmpb.Tick{ElapsedMs: 10})
	r.confirm(keys[0], 100)
	r.confirm(keys[1], 50)
	r.ok(&fsmpb.Tick{ElapsedMs: 10})
	r.confirm(keys[0], 0) // a second confirmation neither shortens nor restarts the wait
	r.confirm(keys[2], 1<<64-1)
	for _, step := range []struct {
		ms   uint64
		free int
	}{{0, 0}, {39, 0}, {1, 1}, {49, 1}, {1, 2}, {MaxTickMS, 2}} {
		r.ok(&fsmpb.Tick{ElapsedMs: step.ms})
		require.Equal(t, step.free, r.keysIn(fsmpb.KeyState_KEY_STATE_FREE), "at %d ms",
			r.View().Meta().GetClusterTimeMs())
	}
	k := r.View().Key(keys[0])
	require.Equal(t, k.GetFence(), k.GetProofFence())
	require.Nil(t, k.GetProof())
	r.confirm(keys[0], 100) // repeating it changes nothing
	require.Equal(t, fsmpb.KeyState_KEY_STATE_FREE, r.View().Key(keys[0]).GetState())
}

func TestTickEndsQuarantineOfImportedKeysInOrder(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(100, 5)
	r.importNew(keys...)
	for i := range keys {
		r.confirm(keys[len(keys)-1-i], 10)
	}
	r.ask("a", "1", 2)
	r.ok(&fsmpb.Tick{ElapsedMs: 10})
	require.Equal(t, keys[:2], r.View().Allocation("ns", "a").GetKeys(), "the order of the import")
	require.Equal(t, 3, r.keysIn(fsmpb.KeyState_KEY_STATE_FREE))
}

func TestConfirmStoppedNeedsProofAndFence(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	derived := r.addFreeKeys(1)[0]
	r.ask("a", "1", 1)
	r.free("a", nil, 0)
	key := pubkey(100)
	r.importNew(key)
	fence := r.View().Key(key).GetFence()
	for name, x := range map[string]struct {
		code Code
		c    *fsmpb.ConfirmStopped
	}{
		"empty":       {Invalid, &fsmpb.ConfirmStopped{}},
		"no proof":    {Invalid, &fsmpb.ConfirmStopped{Pubkey: key, Fence: fence}},
		"empty proof": {Invalid, &fsmpb.ConfirmStopped{Pubkey: key, Fence: fence, Proof: &fsmpb.Proof{}}},
		"caller's word": {
			Invalid,
			&fsmpb.ConfirmStopped{Pubkey: key, Fence: fence, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_CALLER}},
		},
		"pod terminated": {
			Invalid,
			&fsmpb.ConfirmStopped{
				Pubkey: key,
				Fence:  fence,
				Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_POD_TERMINATED},
			},
		},
		"no fence":     {StaleFence, &fsmpb.ConfirmStopped{Pubkey: key, Proof: proof()}},
		"future fence": {StaleFence, &fsmpb.ConfirmStopped{Pubkey: key, Fence: fence + 1, Proof: proof()}},
		"unknown key":  {NotFound, &fsmpb.ConfirmStopped{Pubkey: pubkey(101), Fence: fence, Proof: proof()}},
		"no key":       {NotFound, &fsmpb.ConfirmStopped{Fence: fence, Proof: proof()}},
		"derived key": {
			NotFound, &fsmpb.ConfirmStopped{Pubkey: derived, Fence: r.View().Key(derived).GetFence(), Proof: proof()},
		},
	} {
		r.refusedIn(t, name, x.code, x.c)
	}
}

func TestInvalidImportIsRefused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	good := &fsmpb.ImportedKey{Pubkey: pubkey(1), Sealed: ciphertextUnder(1, "s")}
	for name, bad := range map[string]*fsmpb.ImportedKey{
		"empty":        {},
		"short key":    {Pubkey: pubkey(1)[:47], Sealed: ciphertextUnder(1, "s")},
		"no secret":    {Pubkey: pubkey(1)},
		"large secret": {Pubkey: pubkey(1), Sealed: make([]byte, maxEncryptedKeyBytes+1)},
	} {
		r.refusedIn(t, name, Invalid, &fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{good, bad}})
	}
	require.Empty(t, r.importNew())
}

func TestImportOfKnownKeysChangesNothing(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.generate(2)
	old := r.addFreeKeys(1)[0]
	keys := [][]byte{pubkey(100), pubkey(1), pubkey(100), pubkey(101), old}
	require.Equal(t, Imported{true, false, false, true, false}, r.importNew(keys...))
	before := digest(r.View())
	again := importOf(keys...)
	again.Keys[0].Sealed = ciphertextUnder(1, "sealed by another hand")
	require.Equal(t, Imported{false, false, false, false, false}, r.ok(again))
	require.Equal(t, before, digest(r.View()))
	require.Equal(t, fsmpb.KeyState_KEY_STATE_FREE, r.View().Key(old).GetState(), "a key of the seed stays what it is")
	require.False(t, r.View().Key(old).GetImported())

	r.confirm(pubkey(100), 0)
	r.importNew(pubkey(100))
	require.Equal(t, fsmpb.KeyState_KEY_STATE_FREE, r.View().Key(pubkey(100)).GetState(),
		"a repeat brings no key to rest")
}

// An imported key may belong to a later index of the seed.
func TestGenerateKeysSkipsImportedKeys(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.importNew(pubkey(0), pubkey(2))
	sealed := r.View().Key(pubkey(2)).GetSealed()
	r.ask("a", "1", 4)
	r.ok(&fsmpb.GenerateKeys{Pubkeys: pubkeys(0, 3)})
	require.EqualValues(t, 3, r.View().Meta().GetNextIndex())
	require.Equal(t, 1, r.View().Shortfall())
	require.EqualValues(t, 1, r.View().Key(pubkey(1)).GetIndex())
	k := r.View().Key(pubkey(2))
	require.True(t, k.GetImported())
	require.Zero(t, k.GetIndex())
	require.True(t, bytes.Equal(sealed, k.GetSealed()))
	require.Equal(t, fsmpb.KeyState_KEY_STATE_RESTING, k.GetState())
	r.refused(StaleIndex, &fsmpb.GenerateKeys{FirstIndex: 3, Pubkeys: [][]byte{pubkey(1)}})
	r.refused(StaleIndex, &fsmpb.GenerateKeys{FirstIndex: 3, Pubkeys: [][]byte{pubkey(0), pubkey(0)}})
	r.generate(1)
	r.pay()
	require.Equal(t, [][]byte{pubkey(1), pubkey(3)}, r.View().Request("ns", "a").GetReserved())
}

func TestImportIsAudited(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.importNew(pubkey(7), pubkey(8))
	r.confirm(pubkey(7), 5)
	r.ok(&fsmpb.Tick{ElapsedMs: 5})
	var actions []string
	for a := range r.View().Audit(0) {
		a = UnfoldFor(a, r.View().Key(pubkey(7)))
		if a.GetObject() == hexName(pubkey(7)) {
			actions = append(actions, a.GetAction()+" "+a.GetDetail())
		}
	}
	require.Equal(t, []string{"key.import ", "key.proof KIND_OPERATOR by op", "key.free "}, actions)
	count := r.View().Meta().GetNextAudit()
	r.importNew(pubkey(7), pubkey(8))
	require.Equal(t, count, r.View().Meta().GetNextAudit(), "what changes nothing is not recorded")
}

// A request waits for an imported key instead of one whose deposit was never signed.
func TestImportedKeySavesADeposit(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ask("a", "1", 1)
	r.generate(1)
	require.Len(t, r.toSign(), 1)
	r.importNew(pubkey(100))
	require.Empty(t, r.toSign())
	r.confirm(pubkey(100), 0)
	require.Equal(t, [][]byte{pubkey(100)}, r.View().Allocation("ns", "a").GetKeys())
}
