package deposits

import (
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// scheduleIzar makes the scene's later controllers wait.
func (s *scene) scheduleIzar() { s.cfg.Izar = func() bool { return true } }

func TestIzarIsReportedOnlyWhileAPodNeedsADeposit(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.SpareKeys = 2 })
	s.RaiseFeatureLevel()
	s.scheduleIzar()
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status(), "spare keys raise no alarm")

	s.Ask("a", 1)
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.BeforeIzar), s.Status())
	require.Regexp(t, "default/a, because .*Izar.*--deposits-before-izar", s.Detail())
	require.Zero(t, s.Count())
	view := s.Machine.View()
	require.Nil(t, view.StopOf(view.Account(chaintest.SimulatedChainID, s.address().Bytes())))

	s.Propose(fsmpb.NewCommand(&fsmpb.Release{Namespace: "default", Pod: "a"}))
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status(), "the request is withdrawn")

	s.cfg.Izar = nil
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(3)
}

func TestSharedPoolWaitsForIzar(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.AllowedOwners = []common.Address{poolOwner} })
	s.raiseLevel()
	s.scheduleIzar()
	s.putPool("team", &fsmpb.PoolSettings{Copies: 1, SharedKeys: 1})
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, string(waiting.BeforeIzar), s.Status())
	require.Contains(t, s.Detail(), "for pool team,")
	require.Zero(t, s.Count())
}

func TestSignedDepositCompletesBeforeIzar(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.InFlight = 1
		cfg.ReplaceAfter = 1
	})
	s.RaiseFeatureLevel()
	s.Front.Refusing(isSending)
	s.Ask("large", 3)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SIGNED])

	s.scheduleIzar()
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Equal(t, string(waiting.SendRefused), s.Status(), "the wait must hide no fault")
	for signed := range s.Machine.View().Deposits(nil) {
		if signed.GetState() != fsmpb.DepositState_DEPOSIT_STATE_PLANNED {
			require.Greater(t, len(signed.GetAttempts()), 1, "replacements")
		}
	}
	s.Front.Refusing(nil)
	for range 3 {
		s.runUntilStable(d, leader)
	}
	require.EqualValues(t, 1, s.Count())
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_FINAL])
	require.Equal(t, string(waiting.BeforeIzar), s.Status())
}

func TestPlannedTopUpBlocksNoExitBeforeIzar(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChain(t), 1)
	s.planChange("top-up", topUpOf(key, 8))
	s.scheduleIzar()
	failed := s.completeChange("top-up", fsmpb.StakeChange_STATE_FAILED)
	require.Contains(t, failed.GetReason(), "--deposits-before-izar")
	require.Equal(t, []uint64{64}, s.paidETH(key))

	s.Ask("b", 1)
	for id, op := range map[string]*fsmpb.StakeOperation{
		"withdrawal": {Kind: fsmpb.StakeOperation_KIND_WITHDRAWAL, Pubkey: key, AmountGwei: 1},
		"conversion": {Kind: fsmpb.StakeOperation_KIND_CONSOLIDATION, Pubkey: key, Target: key},
		"exit":       {Kind: fsmpb.StakeOperation_KIND_EXIT, Pubkey: key},
	} {
		s.planChange(id, op)
		s.completeChange(id, fsmpb.StakeChange_STATE_FINAL)
	}
	require.Equal(t, string(waiting.BeforeIzar), s.Status())
}

// The transactions are signed under Osaka, and included under Bogota.
func TestPaymentsCrossGloasAndHezeInOneEpoch(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChainAt(t, chaintest.Crossing), 1)
	s.cfg.ReplaceAfter = DefaultReplaceAfter
	s.Front.Refusing(isSending)
	s.Ask("b", 1)
	s.planChange("before", topUpOf(key, 8))
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Less(t, s.Head().Number.Uint64(), uint64(chaintest.AmsterdamBlock))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SIGNED])
	require.Len(t, s.Machine.View().StakeChange("before").GetAttempts(), 1)
	for s.Head().Number.Uint64() < chaintest.BogotaBlock {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	s.Front.Refusing(nil)
	s.completeChange("before", fsmpb.StakeChange_STATE_FINAL)

	s.Ask("c", 1)
	s.planChange("after", topUpOf(key, 9))
	s.completeChange("after", fsmpb.StakeChange_STATE_FINAL)
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_FINAL: 3}, s.States())
	require.Equal(t, []uint64{64, 8, 9}, s.paidETH(key))
	require.EqualValues(t, 5, s.Count())
	require.Empty(t, s.Status())
}
