package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRetiredKeysReturnIntoQuarantine(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	own := r.unused(1)[0]
	imported := pubkey(100)
	exited := pubkey(101)
	r.importNew(imported, exited)
	oldFence := r.View().Key(imported).GetFence()
	r.ok(&fsmpb.ExportKeys{Pubkeys: [][]byte{own}, ExportId: "a"})
	r.ok(&fsmpb.RetireKeys{Pubkeys: [][]byte{imported}, Reason: RetiredOperator, Force: true})
	r.retire(RetiredExited, exited)
	require.Equal(t, Imported{true, true, false}, r.importNew(own, imported, exited))
	require.Equal(t, 2, r.keysIn(fsmpb.KeyState_KEY_STATE_RESTING))
	r.refused(StaleFence, &fsmpb.ConfirmStopped{Pubkey: imported, Fence: oldFence, Proof: proof()})
	r.confirm(own, 0)
	r.confirm(imported, 0)
	require.Len(t, r.ask("p", "1", 2).Allocation.GetKeys(), 2)
	require.Empty(t, r.toSign(), "no second deposit")
}

// During an upgrade, members of the previous version apply the same entries.
func TestImportsAtLevel3AreDecidedAsBefore(t *testing.T) {
	t.Parallel()
	r := &replica{StateMachine: New(), t: t, term: 1}
	r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
	r.ok(&fsmpb.RaiseFeatureLevel{Level: SignerLevel})
	r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
	r.readsChain()
	r.importNew(pubkey(1))
	r.confirm(pubkey(1), 0)
	require.Equal(t, 1, r.keysIn(fsmpb.KeyState_KEY_STATE_FREE))
	r.retire(RetiredOperator, pubkey(1))
	require.Equal(t, Imported{false}, r.importNew(pubkey(1)))
}

func (r *replica) readsChain() {
	r.ok(&fsmpb.SetMember{Member: &fsmpb.Member{NodeId: "n1", RaftAddress: "r", ApiUrl: "u", DepositSettings: "t"}})
}

func TestImportedKeysWaitForConfirmationAndDeposit(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.readsChain()
	keys := pubkeys(100, 4)
	r.importNew(keys...)
	for _, key := range keys[1:] {
		r.confirm(key, 0)
	}
	r.ok(&fsmpb.ObserveImports{Deposited: keys[:1], Missing: keys})
	require.Zero(t, r.keysIn(fsmpb.KeyState_KEY_STATE_FREE))
	require.False(t, WaitsForDeposit(r.View().Key(keys[0])))
	r.ok(&fsmpb.ObserveImports{Deposited: keys[1:2]})
	r.refused(StaleFence, &fsmpb.WaiveDeposit{Pubkey: keys[2]})
	r.ok(&fsmpb.WaiveDeposit{Pubkey: keys[2], Fence: r.View().Key(keys[2]).GetFence()})
	require.Equal(t, keys[1:3], r.ask("p", "1", 2).Allocation.GetKeys())
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys[3:], ExportId: "a"})
}
