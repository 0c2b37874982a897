package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestExportRefusesKeysThatMaySign(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(5)
	r.ask("held", "1", 1)
	r.ask("released", "2", 1)
	r.free("released", proof(), 1000)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("remote", "3"), Keys: 1})
	r.retire(RetiredOperator, keys[3])
	r.importNew(pubkey(100), pubkey(101))
	r.confirm(pubkey(101), 1000)
	r.generate(1)
	for _, c := range []struct {
		key  []byte
		want Code
	}{
		{keys[0], KeyInUse},
		{keys[1], KeyInUse},
		{keys[3], WrongState},
		{pubkey(5), WrongState},
		{pubkey(100), KeyInUse},
		{pubkey(101), KeyInUse},
		{pubkey(200), NotFound},
	} {
		r.refused(c.want, &fsmpb.ExportKeys{Pubkeys: [][]byte{keys[4], c.key}, ExportId: "a", Force: true, Again: true})
	}
	r.refused(KeyInUse, &fsmpb.ExportKeys{Pubkeys: keys[2:3], ExportId: "a"})
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys[2:3], ExportId: "a", Force: true})
	require.NotNil(t, r.View().RefuseSigner(testPod("remote", "3"), keys[2]))
}

func TestOnlyTheLastExportCanBeRepeated(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(1)
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys, ExportId: "a"})
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys, ExportId: "a"})
	r.refused(WrongState, &fsmpb.ExportKeys{Pubkeys: keys, ExportId: "b"})
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys, ExportId: "b", Again: true})
	r.refused(WrongState, &fsmpb.ExportKeys{Pubkeys: keys, ExportId: "a"})
	require.True(t, r.View().SigningHistory(keys[0]).GetUnknown())
	disclosures := 0
	for _, record := range records(r.View(), 0) {
		if record.Action == "key.export" && record.Outcome == "done" {
			disclosures++
		}
	}
	require.Equal(t, 3, disclosures)
}

func TestRestoreKeepsLaterExports(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) { r.unused(2); r.ask("p", "1", 2) }, func(r *replica) {
		r.free("p", proof(), 0)
		r.ok(&fsmpb.ExportKeys{Pubkeys: pubkeys(0, 1), ExportId: "a"})
	})
	require.Equal(t, RetiredExported, r.View().Key(pubkey(0)).GetRetiredReason())
	require.Equal(t, pubkeys(1, 1), r.View().Allocation("ns", "p").GetKeys())
	r.refused(RestoreUnconfirmed, &fsmpb.ExportKeys{Pubkeys: pubkeys(0, 1), ExportId: "a"})
}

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

// Members of the version before apply the same entries.
func TestImportsAreDecidedAsBeforeAtLevel3(t *testing.T) {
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
