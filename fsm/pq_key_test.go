package fsm

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func assignmentOf(keys ...*fsmpb.PQKey) *fsmpb.AssignPQKeys { return &fsmpb.AssignPQKeys{Keys: keys} }

// buildPQKey gives a validator a derived key with its trees.
func (r *replica) buildPQKey(pubkey []byte, generation uint64) *fsmpb.PQKey {
	r.t.Helper()
	r.ok(assignmentOf(derivedPQKey(r.View(), pubkey, generation)))
	r.ok(&fsmpb.StorePQTrees{Trees: treesOf(r.View().PQKeyOf(pubkey))})
	return r.View().PQKeyOf(pubkey)
}

func (r *replica) writePQRequest(pubkey []byte, request *fsmpb.PQRequest) {
	r.t.Helper()
	r.ok(&fsmpb.IssuePQRequests{Orders: []*fsmpb.PQOrder{{Pubkey: pubkey, Request: request}}})
}

func leavesOf(k *fsmpb.PQKey) (bounds []uint32) {
	for _, r := range k.GetUsedLeaves() {
		bounds = append(bounds, r.GetFirst(), r.GetLast())
	}
	return bounds
}

func TestPQAccountsNeedNoCounter(t *testing.T) {
	t.Parallel()
	const active = "active_ongoing"
	for want, k := range map[uint64]*fsmpb.Key{
		7:         {Index: 7, ValidatorIndex: 9, ValidatorStatus: active},
		1<<30 + 9: {Imported: true, ValidatorIndex: 9, ValidatorStatus: active},
		1<<30 + 5: {Index: 1<<31 + 7, ValidatorIndex: 5, ValidatorStatus: active},
	} {
		account, known := PQAccountOf(k)
		require.True(t, known)
		require.Equal(t, want, account)
	}
	_, known := PQAccountOf(&fsmpb.Key{Imported: true})
	require.False(t, known, "without a validator index")
}

func TestPQKeyServesOneValidator(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	a, b := r.addValidator(0, "", customer), r.addValidator(1, "", customer)
	k := r.buildPQKey(a, 0)
	require.Equal(t, []uint32{0, 0}, leavesOf(k))
	require.EqualValues(t, 1, r.View().GraveChanges()["pq-disclosure"])

	sameKey := derivedPQKey(r.View(), b, 0)
	sameKey.Parameter = k.GetParameter()
	r.refused(WrongState, assignmentOf(sameKey))
	sameAccount := derivedPQKey(r.View(), a, 0)
	sameAccount.Pubkey, sameAccount.Parameter = b, sumOf(nil)[:parameterLength]
	r.refused(Invalid, assignmentOf(sameAccount))
	otherSize := derivedPQKey(r.View(), a, 0)
	otherSize.LogLeaves, otherSize.Parameter = 16, sumOf(nil)[:parameterLength]
	r.refused(WrongState, assignmentOf(otherSize))
}

func TestRequestedPQKeyIsReplacedOnlyByTheChainsKey(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	a := r.addValidator(0, "", customer)
	unused := r.buildPQKey(a, 0)
	k := r.buildPQKey(a, 1)
	require.True(t, r.View().PQKey(unused.GetParameter()).GetReplaced())
	r.writePQRequest(a, requestFor(k, 0))
	r.refused(WrongState, assignmentOf(derivedPQKey(r.View(), a, 2)))
	own := importOfPQKey(a, "the owner's")
	r.refused(WrongState, own)

	r.ok(
		&fsmpb.ObservePQRequests{
			Validators: []*fsmpb.PQValidator{{Pubkey: a, Registered: requestFor(own.GetKey(), 0)}},
		},
	)
	r.ok(own)
	require.Equal(t, own.GetKey().GetParameter(), r.View().PQKeyOf(a).GetParameter())
	r.refused(WrongState, assignmentOf(derivedPQKey(r.View(), a, 1)))
}

func TestProofOfAnImportedKeyUsesAnUnusedLeaf(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	a := r.addValidator(0, "", customer)
	r.refused(WrongState, importOfPQKey(a, "k", &fsmpb.LeafRange{Last: math.MaxUint32}))
	for range 2 {
		r.ok(importOfPQKey(a, "k", &fsmpb.LeafRange{First: 9, Last: 9}))
		require.Equal(t, []uint32{0, 0, 9, 9}, leavesOf(r.View().PQKeyOf(a)))
	}
	signedAtZero := treesOf(r.View().PQKeyOf(a))
	r.ok(importOfPQKey(a, "k", &fsmpb.LeafRange{Last: 3}))
	require.Equal(t, []uint32{0, 4, 9, 9}, leavesOf(r.View().PQKeyOf(a)))
	r.refused(NotFound, &fsmpb.StorePQTrees{Trees: signedAtZero})

	r.ok(&fsmpb.StorePQTrees{Trees: treesOf(r.View().PQKeyOf(a))})
	r.ok(importOfPQKey(a, "k", &fsmpb.LeafRange{Last: math.MaxUint32}))
	require.EqualValues(t, 4, r.View().PQKeyOf(a).GetProofLeaf(), "a stored proof stays")
}

func TestSecondBuildWithAnotherRootIsRefused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	k := r.buildPQKey(r.addValidator(0, "", customer), 0)
	r.ok(&fsmpb.StorePQTrees{Trees: treesOf(k)})
	other := treesOf(k)
	other.VrfRoot[0]++
	r.refused(WrongState, &fsmpb.StorePQTrees{Trees: other})
}

func TestRestoreKeepsPQKeysAndLeaves(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	a, b := r.addValidator(0, "", customer), r.addValidator(1, "", customer)
	r.buildPQKey(a, 0)
	backup := r.View()
	requested := r.buildPQKey(a, 1)
	r.writePQRequest(a, requestFor(requested, 0))
	r.ok(importOfPQKey(b, "k", &fsmpb.LeafRange{Last: 99}))

	r.restoreAndConfirm(backup)
	require.Equal(t, requested.GetParameter(), r.View().PQKeyOf(a).GetParameter())
	require.False(t, HasPQSecret(r.View().PQKeyOf(b)))
	r.ok(importOfPQKey(b, "k"))
	require.True(t, HasPQSecret(r.View().PQKeyOf(b)))
	require.Equal(t, []uint32{0, 100}, leavesOf(r.View().PQKeyOf(b)))
}

func TestHoldOnPaymentsDoesNotDelayAPQRequest(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	funding := testAccount(1).GetAddress()
	a := r.addValidator(0, "", funding)
	k := r.buildPQKey(a, 0)
	r.restoreBackup("1", snapshot(t, r.View()), MaxStagePart)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	r.ok(&fsmpb.SettleAccount{ChainId: 1, Account: funding, NextNonce: 5})
	r.ok(search(0, 100, true))
	r.ok(&fsmpb.ConfirmRestore{Number: r.View().Meta().GetRestore().GetNumber(), Proof: proof(), HoldDeposits: true})
	require.NotNil(t, r.View().StopOf(r.account()))

	c := &fsmpb.IssuePQRequests{
		Orders: []*fsmpb.PQOrder{
			{Pubkey: a, Request: requestFor(k, 0)},
		},
		ChainId:  1,
		Account:  funding,
		Contract: pqContract,
	}
	r.refused(WrongState, c)
	r.ok(&fsmpb.ObservePQRequests{Chain: &fsmpb.PQChain{Contract: pqContract}})
	r.ok(c)
	require.Nil(t, r.View().OpenStakeChangeOf(a), "it blocks no exit")
	id := r.View().PQValidator(a).GetIssued().GetStakeChange()
	r.ok(&fsmpb.SignStakeChange{Id: id, Attempt: &fsmpb.Attempt{Nonce: 5, Raw: []byte("tx"), TxHash: hash32(1)}})
}
