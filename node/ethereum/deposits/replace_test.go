package deposits

import (
	"context"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func isSending(call chaintest.Call) bool { return call.Method == "eth_sendRawTransaction" }

// stuckScene returns a scene with a deposit that the client rejects.
func stuckScene(t *testing.T, changes ...func(*Config)) (s *scene, d *Controller, leader *fsmtest.Session) {
	t.Helper()
	s = newScene(t, chaintest.NewChain(t), 1, append(changes, func(cfg *Config) { cfg.ReplaceAfter = 2 })...)
	s.Ask("a", 1)
	d = s.controller()
	leader = s.Begin()
	s.Front.Refusing(isSending)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Len(t, s.only().GetAttempts(), 1)
	return s, d, leader
}

// attempts decodes the logged transactions of the only deposit.
func (s *scene) attempts() []*types.Transaction {
	s.t.Helper()
	var list []*types.Transaction
	for _, a := range s.only().GetAttempts() {
		tx := new(types.Transaction)
		require.NoError(s.t, tx.UnmarshalBinary(a.GetRaw()))
		list = append(list, tx)
	}
	return list
}

func TestStuckDepositIsReplaced(t *testing.T) {
	t.Parallel()
	chaintest.OnEachFork(t, func(t *testing.T, c *chaintest.Chain) {
		s, d, leader := stuckScene(t)
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Len(t, s.only().GetAttempts(), 1, "not so soon")
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		attempts := s.attempts()
		require.Len(t, attempts, 2)
		first := attempts[0]
		second := attempts[1]
		require.Equal(t, first.Nonce(), second.Nonce())
		require.Equal(t, first.Data(), second.Data())
		require.Equal(t, first.Value(), second.Value())
		require.Equal(t, first.To(), second.To())
		for _, fee := range []func(*types.Transaction) *big.Int{
			(*types.Transaction).GasFeeCap, (*types.Transaction).GasTipCap,
		} {
			least := new(big.Int).Div(new(big.Int).Mul(fee(first), big.NewInt(1125)), big.NewInt(1000))
			require.GreaterOrEqual(t, fee(second).Cmp(least), 0, "%s after %s", fee(second), fee(first))
		}
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Len(t, s.only().GetAttempts(), 2, "the second gets its time")

		s.Front.Refusing(nil)
		s.runUntilStable(d, leader)
		require.Equal(t, second.Hash().Bytes(), s.only().GetTxHash())
		s.requirePaid(1)
	})
}

// The client has the first transaction in its pool.
func TestReplacedTransactionIsIncluded(t *testing.T) {
	t.Parallel()
	s, d, leader := stuckScene(t)
	for range 4 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	attempts := s.attempts()
	require.Greater(t, len(attempts), 2)
	require.NoError(t, s.Client.SendTransaction(t.Context(), attempts[1]))
	s.runUntilStable(d, leader)
	require.Equal(t, attempts[1].Hash().Bytes(), s.only().GetTxHash())
	s.requirePaid(1)
	require.Equal(t, uint64(1), s.Nonce(s.address()))
}

// A real pool accepts the replacement, and afterwards rejects the first transaction.
func TestReplacementInTheClientsPool(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.mine()
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SENT, s.only().GetState())
	d.cfg.ReplaceAfter = 0
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Empty(t, s.Status(), s.Detail())
	attempts := s.attempts()
	require.Len(t, attempts, 2)
	require.Error(t, s.Client.SendTransaction(t.Context(), attempts[0]))
	s.mine()
	d.cfg.ReplaceAfter = DefaultReplaceAfter
	s.runUntilStable(d, leader)
	require.Equal(t, attempts[1].Hash().Bytes(), s.only().GetTxHash())
	s.requirePaid(1)
}

func TestReplacementsRespectTheMaximumFee(t *testing.T) {
	t.Parallel()
	const most = 4 * params.GWei
	s, d, leader := stuckScene(t, func(cfg *Config) { cfg.MaxFeeWei = most })
	for range 40 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	attempts := s.attempts()
	require.Greater(t, len(attempts), 1)
	require.Less(t, len(attempts), 15)
	for _, tx := range attempts {
		require.LessOrEqual(t, tx.GasFeeCap().Uint64(), uint64(most))
	}
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.FeeCapReached), s.Status(), s.Detail())
	require.Contains(t, s.Detail(), "--max-fee-gwei 4")

	s.cfg.MaxFeeWei = 100 * params.GWei
	s.Front.Refusing(nil)
	s.runUntilStable(s.controller(), leader)
	s.requirePaid(1)
	require.Empty(t, s.Status())
}

// The cost of a replacement is reserved, so other deposits cannot use it.
func TestReplacementExceedsTheBalance(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), chaintest.PoorAccount, func(cfg *Config) { cfg.ReplaceAfter = 1 })
	money := new(big.Int).Add(chaintest.Ether(32), big.NewInt(2e15))
	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), money, nil)
	s.mine()
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	s.Front.Refusing(isSending)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SIGNED, s.only().GetState(), s.Detail())
	seen := map[string]bool{}
	for range 20 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		last := s.attempts()[len(s.attempts())-1]
		require.LessOrEqual(t, last.Cost().Cmp(money), 0, "more than the account has")
		seen[s.Status()] = true
		if seen[string(waiting.InsufficientFunds)] {
			break
		}
	}
	require.Contains(t, seen, string(waiting.InsufficientFunds))
	s.Front.Refusing(nil)
	s.runUntilStable(d, leader)
	s.requirePaid(1)
}

// The lost transactions of one nonce count as one loss.
func TestAllAttemptsAreLost(t *testing.T) {
	t.Parallel()
	s, d, leader := stuckScene(t)
	for range 6 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	n := len(s.only().GetAttempts())
	require.GreaterOrEqual(t, n, maxLosses)
	s.PayAt(s.account, 0, chaintest.ContractAddress, new(big.Int), []byte{1}) // reverts
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.Stopped), s.Status())
	require.Len(t, s.only().GetLosses(), n)
	s.Front.Refusing(nil)
	s.Resume()
	s.runUntilStable(d, leader)
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_FINAL, s.only().GetState(), s.Detail())
	require.Equal(t, s.existing+1, s.Count())
	require.NoError(t, s.Machine.View().Check())
}

func TestReplacementFee(t *testing.T) {
	t.Parallel()
	require.Equal(t, big.NewInt(9), replacementFee(8))
	require.Equal(t, big.NewInt(11), replacementFee(9))
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Uint64Range(1, 1<<62).Draw(t, "wei")
		more := new(big.Int).Mul(replacementFee(n), big.NewInt(1000))
		require.GreaterOrEqual(t, more.Cmp(new(big.Int).Mul(new(big.Int).SetUint64(n), big.NewInt(1125))), 0)
	})
}

// silent is an unreachable signer.
type silent struct{ wallet }

func (silent) SignTx(context.Context, *types.Transaction, *big.Int) (*types.Transaction, error) {
	return nil, funding.ErrUnavailable
}

// Signed transactions are sent while the signer is unreachable.
func TestReplacementWithoutTheSigner(t *testing.T) {
	t.Parallel()
	s, _, leader := stuckScene(t)
	signer := s.cfg.Funding
	s.cfg.Funding = silent{wallet{s.account}}
	s.Front.Refusing(nil)
	s.Front.Hook(noSending, nil)
	d := s.controller()
	for range 3 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Len(t, s.only().GetAttempts(), 1)
	require.Equal(t, string(waiting.SignerUnavailable), s.Status(), s.Detail())
	s.Front.Hook(nil, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SENT, s.only().GetState())
	s.cfg.Funding = signer
	s.runUntilStable(s.controller(), leader)
	s.requirePaid(1)
}
