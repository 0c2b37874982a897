package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (r *replica) restoreAndBegin(id string, backup []byte) {
	r.t.Helper()
	require.Nil(r.t, r.restoreBackup(id, backup, MaxStagePart).Refusal)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
}

func TestRestoreKeepsMovesBetweenPools(t *testing.T) {
	t.Parallel()
	t.Run("made after the backup", func(t *testing.T) {
		t.Parallel()
		for _, movedAt := range []uint32{PoolLevel, SafeguardLevel} {
			t.Run(fmt.Sprint("moved at level ", movedAt), func(t *testing.T) {
				t.Parallel()
				r := newReplicaAt(t, movedAt)
				keys := r.addFreeKeys(5)
				r.ok(remoteIn("", "follows", 1))
				r.ok(remoteIn("", "loses", 2))
				r.ask("files", "files", 1)
				backup := snapshot(t, r.View())

				r.putPool("a")
				r.free("files", proof(), 0)
				r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: [][]byte{keys[0], keys[1], keys[3], keys[4]}})
				r.ok(&fsmpb.RaiseFeatureLevel{Level: SafeguardLevel})
				for _, id := range []string{"first", "again"} {
					r.restoreAndBegin(id, backup)
					r.requireKeys("a", stateQuarantined, keys[0], keys[1], keys[3], keys[4])
					require.Equal(t, keys[:1], r.keysOf("follows"))
					require.Equal(t, keys[2:3], r.keysOf("loses"))
					require.Equal(t, keys[3:4], r.keysOf("files"), "a keystore leaves its pod only with a proof")
				}

				r.settled(10)
				r.ok(&fsmpb.ConfirmRestore{Number: 2, Proof: proof()})
				require.ErrorIs(t, r.disclose("files", 1), Refused(WrongState))
				r.ask("files", "next", 1)
				r.free("files", proof(), 0)
				r.requireKeys("a", stateFree, keys[3], keys[4])
			})
		}
	})

	t.Run("in the newer of two backups", func(t *testing.T) {
		t.Parallel()
		lost := newReplica(t)
		keys := lost.addFreeKeys(1)
		lost.putPool("a")
		older := snapshot(t, lost.View())
		lost.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: keys})

		r := newReplica(t)
		r.restoreAndBegin("wrong file", older)
		r.restoreAndBegin("right file", snapshot(t, lost.View()))
		r.requireKeys("a", stateQuarantined, keys...)
	})
}

func TestRestoreLiftsNoBanOnKeystores(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	backup := snapshot(t, r.View())
	r.putPool("a", noKeystores)
	r.restoreAndBegin("r", backup)
	require.True(t, r.View().Pool("a").GetSettings().GetNoKeystores())
}

func TestSharedKeysReturnWhenARestoreIsConfirmed(t *testing.T) {
	t.Parallel()
	for level, state := range map[uint32]fsmpb.KeyState{PoolLevel: stateQuarantined, SafeguardLevel: stateShared} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, level)
			key := r.sharedKey()
			r.restoreAndBegin("first", snapshot(t, r.View()))
			r.settled(10)
			r.confirmRestored(3_600_000)
			r.requireKeys("s", state, key)
			require.True(t, r.View().SigningHistory(key).GetUnknown(), "the signer refuses what could conflict")
			r.putPool("s")
			r.requireKeys("s", stateQuarantined, key) // Keystores still wait.
		})
	}
}

func TestRestoreMovesNoPodIntoAnotherPool(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(2)
	r.putPool("a")
	r.putPool("b")
	r.ok(remoteIn("", "p", 2))
	backup := snapshot(t, r.View())
	r.ok(&fsmpb.MoveKeys{Pool: "b", Pubkeys: keys[1:]}) // The pod loses this key.
	r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: keys[:1]}) // The pod follows this one.
	r.restoreAndBegin("r", backup)
	require.NotContains(t, r.keysOf("p"), keys[1])
}

func TestKeyMovedByARestoreIsReplacedWhenRetired(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, NetworkChangeLevel)
	keys := r.addFreeKeys(1)
	r.putPool("a")
	r.putPool("b")
	r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: keys})
	r.ok(inPool("a", "p", 1))
	backup := snapshot(t, r.View())
	r.free("p", proof(), 0)
	r.ok(&fsmpb.MoveKeys{Pool: "b", Pubkeys: keys})
	r.restoreAndBegin("r", backup)
	r.settled(10)
	r.confirmRestored(0)
	r.generate(3)
	r.ok(inPool("a", "p", 2))
	r.retire(RetiredExited, keys[0])
	require.Len(t, r.View().Request("ns", "p").GetReserved(), 2)
}
