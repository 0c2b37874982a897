package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (r *replica) holdReasons() []string { return r.View().Meta().GetRestore().GetHoldReasons() }

func resumeAt(nonce uint64) *fsmpb.ResumeDeposits {
	return &fsmpb.ResumeDeposits{ChainId: 1, Account: testAccount(1).GetAddress(), Nonce: nonce}
}

func TestRestoreHoldsOnlyDoubtfulPayments(t *testing.T) {
	t.Parallel()
	pool := func(options ...poolOption) func(*replica) { return func(r *replica) { r.putPool("a", options...) } }
	holder := func(r *replica) {
		r.addFreeKeys(2)
		r.ask("p", "1", 1)
	}
	spares := func(r *replica) { r.ok(&fsmpb.SetSpareKeys{Keys: 1}) }
	const reverted = "the restore reverted what is paid for pool a"
	const imported = "the restore undid the import of key "
	const released = "the restore gave released keys back to pod ns/p"
	const ordered = "the backup has unpaid orders of pool "
	for name, c := range map[string]struct {
		before, after func(*replica)
		reason        string
	}{
		"a further pod":        {holder, func(r *replica) { r.ask("q", "2", 1) }, ""},
		"a new pool":           {holder, pool(sharedAt(2)), ""},
		"a larger pool":        {pool(sharedAt(0), maxKeys(1)), pool(sharedAt(2), maxKeys(2)), ""},
		"a graffiti":           {pool(), pool(func(s *fsmpb.PoolSettings) { s.Graffiti = "x" }), ""},
		"an address":           {pool(), pool(func(s *fsmpb.PoolSettings) { s.WithdrawalAddress[0]++ }), reverted},
		"an amount":            {pool(), pool(func(s *fsmpb.PoolSettings) { s.AmountGwei++ }), reverted},
		"a payer":              {pool(), pool(external), reverted},
		"a limit":              {pool(), pool(maxKeys(1)), reverted},
		"a namespace":          {pool(), pool(func(s *fsmpb.PoolSettings) { s.Namespaces = nil }), reverted},
		"a deleted pool":       {pool(), func(r *replica) { r.ok(&fsmpb.DeletePool{Name: "a"}) }, reverted},
		"a release":            {holder, func(r *replica) { r.free("p", proof(), 0) }, released},
		"a release that waits": {holder, func(r *replica) { r.free("p", proof(), 100) }, released},
		"an import":            {holder, func(r *replica) { r.importNew(pubkey(99)) }, imported + hexName(pubkey(99))},
		"unpaid shared keys":   {pool(sharedAt(1)), nil, ordered + "a"},
		"unpaid spare keys":    {spares, nil, ordered + DefaultPool},
		"an unpaid request":    {func(r *replica) { r.ask("p", "1", 1) }, nil, ordered + DefaultPool},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.reason, strings.Join(restored(t, c.before, c.after).holdReasons(), "; "))
		})
	}
}

func TestHeldPaymentsResumeOnlyAfterTheConfirmation(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) { r.putPool("a", sharedAt(2)) }, nil)
	r.ok(resumeAt(5))
	r.settled(5)
	r.confirmRestored(0)
	r.generate(1)
	other := testAccount(2)
	r.ok(&fsmpb.OpenAccount{Account: other})
	deposit := signedFor(r.View(), 5, r.toSign()[0])
	pay := &fsmpb.SignDeposits{ChainId: 2, Account: other.GetAddress(), Deposits: []*fsmpb.SignedDeposit{deposit}}
	require.ErrorContains(t, r.do(pay).Err(), HeldStop)
	require.Error(t, r.do(resumeAt(4)).Err(), "the operator saw an earlier stop")

	r.ok(resumeAt(5))
	// A late repetition changes nothing.
	r.ok(&fsmpb.ConfirmRestore{Number: 1, Proof: proof(), HoldDeposits: true})
	r.ok(pay)
}

func TestHeldOrdersFollowACorrectedPool(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) { r.putPool("a", sharedAt(3)) }, nil)
	requireOrder := func(keys int, address byte) {
		orders := r.View().UnpaidOrders()
		require.Len(t, orders, 1)
		require.Equal(t, keys, orders[0].Keys)
		require.Equal(t, CredentialsOf(poolSettings(address)), orders[0].Terms.GetCredentials())
	}
	requireOrder(3, 1)
	r.settled(5)
	r.confirmRestored(0)
	r.generate(2)
	requireOrder(3, 1)
	r.ok(&fsmpb.PutPool{Name: "a", Settings: poolSettings(2, sharedAt(2))})
	requireOrder(2, 2)
	r.putPool("a", external)
	require.Empty(t, r.View().UnpaidOrders())
}

func TestRestoredSpareKeysAreNoOrder(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) {
		r.addFreeKeys(2)
		r.ok(&fsmpb.SetSpareKeys{Keys: 2})
	}, nil)
	require.Empty(t, r.View().UnpaidOrders())
	require.Empty(t, r.holdReasons())
}

func TestUpgradeHoldsOrdersOfAnUnconfirmedRestore(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, GateLevel)
	r.putPool("a", sharedAt(1))
	r.restoreAndBegin("r", snapshot(t, r.View()))
	require.Empty(t, r.holdReasons())
	r.ok(&fsmpb.RaiseFeatureLevel{Level: HoldLevel})
	require.Len(t, r.holdReasons(), 1)
}
