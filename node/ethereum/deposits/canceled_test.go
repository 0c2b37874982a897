package deposits

import (
	"math/big"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

func TestCanceledDepositIsNotSignedAgain(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	s.RaiseFeatureLevel()
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.Backend.Commit() // so that there are final blocks
	}
	s.Front.Hook(noSending, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	canceled := slices.Collect(s.Machine.View().Deposits(nil))[0].GetPubkey()
	s.PayAt(s.account, 0, common.Address{1}, big.NewInt(1), nil)
	s.mine()
	s.Front.Hook(nil, nil)
	for range 5 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.NotEmpty(t, s.Machine.View().Deposit(canceled).GetLosses())

	corrected := common.Address{7}
	s.cfg.Withdrawal = Withdrawal{Kind: Address, To: corrected}
	s.Resume()
	d = s.controller()
	leader = s.Begin()
	for range 12 {
		require.NoError(t, d.iterate(t.Context(), leader))
		s.mine()
	}
	view := s.Machine.View()
	require.Equal(t, fsm.RetiredCanceled, view.Key(canceled).GetRetiredReason())
	require.Equal(t, uint64(1), s.Count())
	paid := view.Deposit(slices.Collect(view.Allocations())[0].GetKeys()[0])
	require.Equal(t, corrected, common.BytesToAddress(paid.GetCredentials()))
	require.NoError(t, view.Check())
}
