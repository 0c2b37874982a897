package deposits

import (
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

// stuckRestore restores a backup that was created while a deposit was stuck because of its fee.
// It also returns the replacements in the lost history. The client rejects the first
// transaction.
func stuckRestore(
	t *testing.T, replaced int,
) (s *scene, d *Controller, leader *fsmtest.Session, lost []*types.Transaction) {
	t.Helper()
	s = freshScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.ReplaceAfter = 2 })
	s.Propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.GateLevel}))
	d = s.controller()
	leader = s.Begin()
	s.Front.Refusing(isSending)
	s.Ask("a", 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	data, index := s.backup()
	for range 2 * replaced {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	lost = s.attempts()[1:]
	require.Len(t, lost, replaced)

	s.restore(data, index)
	d = s.controller()
	leader = s.Begin()
	first := hexutil.Encode(s.only().GetAttempts()[0].GetRaw())
	s.Front.Refusing(func(c chaintest.Call) bool { return isSending(c) && string(c.Params[0]) == `"`+first+`"` })
	for range 3 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Len(t, s.attempts(), 1, "a rehearsal signs no replacement")
	s.Propose(fsmpb.NewCommand(&fsmpb.AllowReplacements{Number: 1}))
	return s, d, leader, lost
}

// The deposit is replaced, so that the restore can be confirmed.
func TestRestoreWithAStuckDeposit(t *testing.T) {
	t.Parallel()
	s, d, leader, _ := stuckRestore(t, 0)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.True(t, s.Machine.View().RestoreOpen())
	require.Equal(t, fsm.MissingAccount, s.Machine.View().RestoreMissing()[1].Code)
	s.runUntilStable(d, leader)
	require.Empty(t, s.Machine.View().RestoreMissing(), s.Detail())
	require.Greater(t, len(s.only().GetAttempts()), 1)
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_FINAL, s.only().GetState())
	s.requirePaid(1)
	s.Propose(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
		Number: 1, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
}

// The replacement of the lost history is included after a new one was logged.
func TestStuckDepositReplacedAfterTheBackup(t *testing.T) {
	t.Parallel()
	s, d, leader, lost := stuckRestore(t, 3)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Greater(t, len(s.attempts()), 1, "replaced while the restore is open")
	ours := s.attempts()[1]
	require.Equal(t, lost[2].Nonce(), ours.Nonce())
	require.NoError(t, s.Client.SendTransaction(t.Context(), lost[2]), "which offers more than ours")
	s.runUntilStable(d, leader)
	require.Empty(t, s.Machine.View().RestoreMissing(), s.Detail())
	require.Equal(t, []uint64{0}, s.adopted(), "paid for by the history that was lost")
	require.Equal(t, s.existing+1, s.Count())
	s.requireOneEach()
	require.NoError(t, s.Machine.View().Check())
}
