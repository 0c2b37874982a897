package ledger

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func credentialsOf(pool string) string { return validator.AddressCredentials(address(pool)).String() }

func TestPaymentBeyondALimitIsFound(t *testing.T) {
	t.Parallel()
	for pool, most := range map[string]int64{
		Limited:  Pools()[Limited].MaxKeys,
		Shared:   Pools()[Shared].Shared.Keys,
		External: 0,
	} {
		l := &Ledger{}
		for i := range int(most) + 1 {
			require.Empty(t, l.Overpaid(nil))
			l.deposits = append(l.deposits, depositEvent{pubkey: pubkey(i), credentials: credentialsOf(pool)})
		}
		require.Len(t, l.Overpaid(nil), 1, pool)
	}
}

func TestOfferedKeyIsJudgedByItsFirstDeposit(t *testing.T) {
	t.Parallel()
	for credentials, right := range map[string]wire.KeyState{
		"":                      wire.KeyStateOffered,
		credentialsOf(External): wire.KeyStateFree,
		credentialsOf("thief"):  wire.KeyStateRetired,
	} {
		l := &Ledger{owners: map[string]string{}}
		offered := []string{pubkey(0)}
		if credentials != "" {
			l.owners[pubkey(0)] = credentials
		}
		for _, state := range []wire.KeyState{
			wire.KeyStateOffered, wire.KeyStateFree, wire.KeyStateRetired, wire.KeyStateResting,
		} {
			found := l.Mismatches([]wire.Key{{Pubkey: pubkey(0), Pool: External, State: state}}, offered)
			require.Equal(t, state == right, len(found) == 0, "%s with %q: %v", state, credentials, found)
		}
		require.Len(t, l.Mismatches(nil, offered), 1, "it is forgotten")
	}
}

func TestDoubleDepositIsFoundWithoutANodesState(t *testing.T) {
	t.Parallel()
	stake := depositEvent{pubkey: pubkey(0), gwei: stakeGwei}
	topUp := depositEvent{pubkey: pubkey(0), gwei: stakeGwei / 16}
	require.Empty(t, (&Ledger{deposits: []depositEvent{stake, topUp}}).Overpaid(nil))
	require.Len(t, (&Ledger{deposits: []depositEvent{stake, topUp, stake}}).Overpaid(nil), 1)
}

func TestOtherPayerLosesOnlyKeysWithoutAValidDeposit(t *testing.T) {
	t.Parallel()
	l := &Ledger{
		othersKeys: []string{pubkey(0), pubkey(1)}, owners: map[string]string{pubkey(0): credentialsOf(External)},
		deposits: []depositEvent{{pubkey: pubkey(2)}},
	}
	require.Equal(t, []string{pubkey(1)}, l.LostByOtherPayer())
}
