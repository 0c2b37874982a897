package deposits

import (
	"encoding/json"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// passes makes passes, with a block before each, until the status has this code.
func (s *scene) passes(d *Controller, in Session, until waiting.Code) {
	s.t.Helper()
	for range 20 {
		s.mine()
		require.NoError(s.t, d.iterate(s.t.Context(), in))
		if s.Status() == string(until) {
			return
		}
	}
	s.t.Fatalf("still %s: %s", s.Status(), s.Detail())
}

// logged returns a scene whose first deposit is logged but not sent.
func logged(t *testing.T, keys uint32) (*scene, *Controller, *fsmtest.Session) {
	t.Helper()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3; cfg.InFlight = 1 })
	s.Ask("a", keys)
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.Backend.Commit() // so that there are final blocks
	}
	s.Front.Hook(noSending, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SIGNED])
	return s, d, leader
}

// Another program deposits for the key of a signed deposit, from the funding account and with
// the deposit's nonce. The deposit is lost and the key retired. After an operator has resumed
// deposits, the others continue.
func TestNonceUsedForTheSameKey(t *testing.T) {
	t.Parallel()
	for name, account := range map[string]int{
		"from the funding account": 1,
		"and from another one":     chaintest.Stranger,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, d, leader := logged(t, 2)
			input, wei := s.depositOf(0)
			if account == chaintest.Stranger {
				s.PayAt(s.account, 0, common.Address{1}, big.NewInt(1), nil)
				s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
			} else {
				s.PayAt(s.account, 0, chaintest.ContractAddress, wei, input)
			}
			s.existing++
			s.mine()
			s.Front.Hook(nil, nil)
			require.NoError(t, d.iterate(t.Context(), leader))
			require.Equal(t, string(waiting.ForeignTransaction), s.Status(), s.Detail())
			require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SIGNED], "it is not final that it is lost")

			s.passes(d, leader, waiting.Stopped)
			d = s.controller()
			leader = s.Begin()
			require.NoError(t, d.iterate(t.Context(), leader))
			key := s.pubkey(0)
			require.Equal(t, fsmpb.KeyState_KEY_STATE_RETIRED, s.Machine.View().Key(key[:]).GetState())
			s.Resume()
			s.runUntilStable(d, leader)
			for range 5 {
				s.runUntilStable(d, leader)
			}
			require.Empty(t, s.Status(), s.Detail())
			s.requireCounts(2)
			s.requireOneEach()
			require.Len(t, s.Machine.View().Allocation("default", "a").GetKeys(), 2)
			require.Equal(t, uint64(3), s.Nonce(s.address()))
		})
	}
}

// The deposit's block was reorganized, and another transaction used the nonce. When that is
// final, the key gets a deposit with another nonce, although the index has the old event.
func TestNonceUsedAfterAReorg(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 4; cfg.InFlight = 1 })
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.mine()
	}
	start := s.Head().Hash()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_MINED])

	s.reorg(start, 0)
	s.PayAt(s.account, 0, common.Address{1}, big.NewInt(1), nil)
	s.mine()
	s.passes(d, leader, waiting.Stopped)
	s.Resume()
	s.confirm(s.controller(), s.Begin())
	require.Empty(t, s.Status(), s.Detail())
	s.requireCounts(1)
	s.requireOneEach()
	require.Equal(t, uint64(2), s.Nonce(s.address()))
}

// hidingReceipts simulates a client that has not indexed transactions.
func hidingReceipts(call chaintest.Call, result json.RawMessage) json.RawMessage {
	if call.Method == "eth_getTransactionReceipt" {
		return json.RawMessage("null")
	}
	return result
}

// A deposit does not become lost because its receipt is missing. Deposits from another account
// continue.
func TestMissingReceiptDoesNotProveALoss(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3; cfg.InFlight = 1 })
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.mine()
	}
	require.NoError(t, d.iterate(t.Context(), leader))
	s.Front.Changing(hidingReceipts)
	s.passes(d, leader, waiting.ReceiptsMissing)
	require.Contains(t, s.Detail(), "has no receipt")
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT])

	s.Ask("b", 1)
	s.cfg.Funding = wallet{chaintest.AccountKey(2)}
	s.cfg.InFlight = 2
	other := s.controller()
	require.NoError(t, other.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ReceiptsMissing), s.Status())
	require.Equal(t, 2, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], "one of another account")
	s.Front.Changing(nil)
	s.confirm(other, leader)
	s.requireCounts(2)
	s.requireOneEach()
}
