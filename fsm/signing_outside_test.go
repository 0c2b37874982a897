package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// lowerJustified records epoch 20 as justified, and then confirms epoch 5 for the keystores.
func (r *replica) lowerJustified() {
	r.t.Helper()
	r.ok(justifiedAt(20))
	r.ok(keystoresAt(5, 30))
}

func TestOutsideSourceHoldsOnlyIfAKeyMayHaveLeft(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		then func(*replica, []byte)
		want uint64
	}{
		"it has stayed in the cluster": {func(*replica, []byte) {}, 0},
		"a history was imported": {func(r *replica, key []byte) {
			h := &fsmpb.SigningHistory{Pubkey: key, Block: &fsmpb.SignedBlock{Slot: 1}}
			r.ok(&fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{h}})
		}, 20},
		"it is free again after a restore": {func(r *replica, key []byte) {
			r.restoreBackup("a", snapshot(r.t, r.View()), 1000)
			r.ok(&fsmpb.BeginSession{NodeId: "n1"})
			r.settled(firstNonce+1, 0)
			r.ok(&fsmpb.ConfirmRestore{Number: 1, Proof: proof()})
			require.Equal(r.t, fsmpb.KeyState_KEY_STATE_FREE, r.View().Key(key).GetState())
		}, 20},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			key := r.unused(1)[0]
			r.lowerJustified()
			test.then(r, key)
			require.Equal(t, test.want, r.View().OutsideSource(key))
		})
	}
}

func TestOutsideSourceIsLoweredOnlyAfterAStop(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	stopped := pubkey(101)
	running := pubkey(102)
	r.importStopped(stopped, false)
	r.ok(importOf(running))
	r.lowerJustified()
	r.ok(confirmationOf(stopped, running))
	require.EqualValues(t, 5, r.View().OutsideSource(stopped))
	require.EqualValues(t, 20, r.View().OutsideSource(running))
}

func TestConfirmChainWithoutEffectAcceptsAnOldHead(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ok(justifiedAt(20))
	require.Equal(t, ChainConfirmed{HighestJustified: 20}, r.ok(keystoresAt(20, 29)))
}

// No command leads to this state, because the cluster derives no key while a restore is open.
func TestOutsideSourceHoldsForEveryRestoredKey(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	r.lowerJustified()
	r.restoreBackup("a", snapshot(t, r.View()), 1000)
	for restored, want := range map[bool]uint64{true: 20, false: 0} {
		k := copyKey(r.View().Key(key))
		k.Index = r.View().Meta().GetRestore().GetNextIndex()
		k.Restored = restored
		r.plantKey(k)
		require.Equal(t, want, r.View().OutsideSource(key), "restored: %t", restored)
	}
}

// plantKey stores a key without a command, and without checking the invariants.
func (r *replica) plantKey(k *fsmpb.Key) {
	txn := r.store.Load().db.Txn(true)
	mustInsert(txn, tableKeys, k)
	txn.Commit()
}
