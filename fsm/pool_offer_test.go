package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var ownersCredentials = CredentialsOf(poolSettings(1))

func offered(n uint64) []byte { return pubkey(FirstOfferedIndex + n) }

func offerOf(id string, first uint64, n uint32) *fsmpb.OfferKeys {
	return &fsmpb.OfferKeys{
		Pool:       "x",
		Id:         id,
		Count:      n,
		FirstIndex: FirstOfferedIndex + first,
		Pubkeys:    pubkeys(FirstOfferedIndex+first, uint64(n)),
	}
}

// paidOffers returns deposits for offered keys. The search of a replica ends at block 7.
func paidOffers(block uint64, credentials []byte, numbers ...uint64) (list []*fsmpb.FoundKey) {
	for _, n := range numbers {
		f := foundKey(FirstOfferedIndex + n)
		f.Stake.BlockNumber = block
		f.Stake.Credentials = credentials
		list = append(list, f)
	}
	return list
}

func (r *replica) payOffers(block uint64, credentials []byte, numbers ...uint64) {
	r.t.Helper()
	r.ok(&fsmpb.ObserveOffers{Found: paidOffers(block, credentials, numbers...)})
}

func (r *replica) offering(n uint32) *replica {
	r.t.Helper()
	r.ok(search(0, 1, true))
	r.putPool("x", external)
	r.ok(offerOf("first", 0, n))
	return r
}

func TestOfferedBatchIsCreatedOnce(t *testing.T) {
	t.Parallel()
	r := newReplica(t).offering(2)
	part := offerOf("second", 2, 3)
	part.Pubkeys = part.GetPubkeys()[:1]
	part.AmountGwei = 1e9
	r.ok(part)
	r.refused(StaleIndex, offerOf("third", 3, 1))
	r.ok(offerOf("third", 5, 1))
	r.ok(&fsmpb.PutPool{Name: "x", Settings: poolSettings(2, external)})
	for range 2 {
		r.ok(offerOf("second", 2, 3))
	}
	require.Len(t, slices.Collect(r.View().OfferedKeys(1, 0)), 6)
	require.True(t, hasTerms(r.View().TermsOf(r.View().Key(offered(4))), ownersCredentials, 1e9),
		"a batch keeps its terms")
	r.refused(Exists, offerOf("second", 2, 4))
	r.refused(Invalid, offerOf("", 6, 1))
	r.generate(1)
	own := offerOf("fourth", 6, 1)
	own.Pubkeys = pubkeys(0, 1)
	require.NotNil(t, r.do(own).Refusal, "the cluster may pay for this key")
	r.putPool("x")
	r.refused(WrongState, offerOf("fourth", 6, 1))
}

func TestOfferedKeyIsNeitherPaidForNorDisclosed(t *testing.T) {
	t.Parallel()
	r := newReplica(t).offering(1)
	r.putPool("x")
	r.ok(inPool("x", "p", 1))
	require.Equal(t, pubkeys(0, 1), r.payPools(), "not even after the cluster has become the payer")
	deposit := []*fsmpb.SignedDeposit{signedFor(r.View(), 6, offered(0))}
	r.refused(NotPlanned, &fsmpb.SignDeposits{ChainId: 1, Account: testAccount(1).GetAddress(), Deposits: deposit})
	for range 2 {
		r.refused(WrongState, topUp("t", offered(0), 1e9))
		require.NotNil(t, r.do(&fsmpb.ExportKeys{
			ExportId: "e", Pubkeys: [][]byte{offered(0)}, Force: true, Again: true,
		}).Refusal)
		require.Equal(t, Imported{false}, r.importNew(offered(0)))
		r.retire(RetiredOperator, offered(0))
	}
}

func TestOfferedKeyBelongsToItsFirstDeposit(t *testing.T) {
	t.Parallel()
	r := newReplica(t).offering(2)
	r.ok(inPool("x", "p", 1))
	r.payOffers(8, hash32(6), 0)
	r.payOffers(9, ownersCredentials, 0, 1, 1)
	r.payOffers(10, hash32(6), 1)
	require.Equal(t, RetiredForeign, r.View().Key(offered(0)).GetRetiredReason())
	require.Equal(t, [][]byte{offered(1)}, r.keysOf("p"))
	require.Empty(t, slices.Collect(r.View().AwaitedKeys()))
	require.NotNil(t, r.do(topUp("t", offered(0), 1e9)).Refusal)
	r.ok(topUp("t", offered(1), 1e9))
}

func TestOfferedKeyReturnsWithItsDepositAndPool(t *testing.T) {
	t.Parallel()
	for _, restore := range []bool{false, true} {
		t.Run(fmt.Sprint("restore=", restore), func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			backup := snapshot(t, r.View())
			r.offering(1).retire(RetiredOperator, offered(0))
			r.ok(&fsmpb.DeletePool{Name: "x"})
			if restore {
				r.restoreBackup("a", backup, MaxStagePart)
				r.ok(&fsmpb.BeginSession{NodeId: "n1"})
				r.settled(5)
				r.confirmRestored(0)
			}
			require.Nil(t, r.View().Pool("x"))
			require.Len(t, slices.Collect(r.View().AwaitedKeys()), 1)
			r.payOffers(8, ownersCredentials, 0)
			r.requireKeys("x", stateQuarantined, offered(0))
			r.confirm(offered(0), 0)
			require.NotNil(t, r.ok(inPool("x", "p", 1)).(Allocated).Allocation)
		})
	}
}

func TestRestoreKeepsOffers(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) { r.offering(1) }, func(r *replica) {
		r.ok(offerOf("second", 1, 4))
		r.payOffers(8, hash32(6), 0)
		r.putPool("y", external)
		r.ok(&fsmpb.MoveKeys{Pool: "y", Pubkeys: [][]byte{offered(4)}})
	})
	require.Equal(t, RetiredForeign, r.View().Key(offered(0)).GetRetiredReason(),
		"its deposit data must not be written again")
	r.requireKeys("y", stateOffered, offered(4))
	r.payOffers(5, ownersCredentials, 1)
	r.requireKeys("x", stateQuarantined, offered(1))
	r.settled(5)
	r.confirmRestored(0)
	r.payOffers(7, ownersCredentials, 2)
	r.payOffers(8, ownersCredentials, 3)
	r.requireKeys("x", stateFree, offered(1), offered(3))
	r.requireKeys("x", stateQuarantined, offered(2)) // the lost history may have given it to a pod
	r.refused(OffersUnknown, offerOf("third", 5, 1))
	r.ok(&fsmpb.RegisterOffers{Pool: "x", Complete: true})
	r.ok(offerOf("third", 5, 1))
}

func TestOffersOfAUsedSeedSkipEarlierIndexes(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ok(search(0, 1, true))
	r.payOffers(3, ownersCredentials, 0)
	r.ok(&fsmpb.AdoptMoreKeys{Found: paidOffers(3, hash32(6), 1)})
	r.confirm(offered(0), 0)
	r.requireKeys(NoPool, stateQuarantined, offered(0), offered(1))
	r.generate(1)
	r.putPool("x", external)
	r.refused(OffersUnknown, offerOf("new", 2, 1))
	r.refused(Invalid, &fsmpb.RegisterOffers{Pool: "x", Keys: []*fsmpb.FoundKey{foundKey(1)}})
	r.ok(&fsmpb.RegisterOffers{Pool: "x", Keys: paidOffers(0, ownersCredentials, 0, 1, 7), Complete: true})
	r.requireKeys("x", stateFree, offered(0))
	require.Equal(t, RetiredForeign, r.View().Key(offered(1)).GetRetiredReason())
	r.requireKeys("x", stateOffered, offered(7))
	r.refused(StaleIndex, offerOf("new", 2, 1))
	r.ok(offerOf("new", 8, 1))
}

func TestDepositApprovalNeedsTheRecordedCredentials(t *testing.T) {
	t.Parallel()
	r := newReplica(t).offering(1)
	approve := func(key, credentials []byte) *fsmpb.ApproveDeposit {
		return &fsmpb.ApproveDeposit{Pubkey: key, Credentials: credentials, AmountGwei: 1e9}
	}
	r.readsChain()
	r.generate(1)
	r.importNew(pubkey(900))
	r.ok(approve(offered(0), ownersCredentials))
	for _, key := range [][]byte{offered(0), pubkey(0), pubkey(900)} {
		r.refused(WrongState, approve(key, hash32(6)))
	}
	r.ok(&fsmpb.ObserveImports{Missing: pubkeys(900, 1)})
	r.ok(approve(pubkey(900), hash32(6)))
	r.refused(WrongState, approve(pubkey(900), ownersCredentials))
}

func TestOfferedKeyPaysOnlyTheOwnerOfItsPool(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("ann", external)
	r.putPool("same", external)
	r.ok(&fsmpb.PutPool{Name: "bob", Settings: poolSettings(2, external)})
	offer := offerOf("batch", 0, 1)
	offer.Pool = "ann"
	r.ok(offer)
	r.refused(WrongState, &fsmpb.MoveKeys{Pool: "bob", Pubkeys: offer.GetPubkeys()})
	r.refused(WrongState, &fsmpb.MoveKeys{Pubkeys: offer.GetPubkeys()})
	r.ok(&fsmpb.MoveKeys{Pool: "same", Pubkeys: offer.GetPubkeys()})

	r.ok(&fsmpb.PutPool{Name: "same", Settings: poolSettings(3, external)})
	r.refused(WrongState, &fsmpb.ApproveDeposit{
		Pubkey:      offered(0),
		Credentials: CredentialsOf(poolSettings(1)),
		AmountGwei:  32e9,
	})
}

func TestDepositSettingsAreLimitedForEachPool(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("greedy", external)
	r.putPool("other", external)
	offer := func(pool string, n uint64) *fsmpb.OfferKeys {
		c := offerOf(strconv.FormatUint(n, 10), n, 1)
		c.Pool = pool
		c.AmountGwei = 1e9 + n
		return c
	}
	for n := range uint64(maxTermsOfPool) {
		require.Nil(t, r.do(offer("greedy", n)).Refusal)
	}
	r.refused(TooMany, offer("greedy", maxTermsOfPool))
	r.ok(offer("other", maxTermsOfPool))
}
