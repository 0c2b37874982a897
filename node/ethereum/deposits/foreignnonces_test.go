package deposits

import (
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// used returns a scene whose funding account made one deposit, and then transactions of another
// program.
func used(t *testing.T, transactions int, changes ...func(*Config)) (*scene, *Controller, *fsmtest.Session) {
	t.Helper()
	s := newScene(t, chaintest.NewChain(t), 1, changes...)
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	s.confirm(d, leader)
	for range transactions {
		s.steal()
	}
	s.Ask("b", 2)
	return s, d, leader
}

// steal includes a transaction of another program from the funding account.
func (s *scene) steal() {
	s.t.Helper()
	s.Pay(s.account, common.Address{1}, big.NewInt(1), nil)
	s.mine()
}

func (s *scene) record() *fsmpb.Account {
	address := s.address()
	return s.Machine.View().Account(chaintest.SimulatedChainID, address[:])
}

func TestResumeSkipsForeignNonces(t *testing.T) {
	t.Parallel()
	s, d, leader := used(t, 2, func(cfg *Config) { cfg.Confirmations = 3 })
	s.Resume()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.Stopped), s.Status(), "a resume of before is for nothing")
	require.EqualValues(t, 3, s.record().GetStop().GetNonce())

	s.Resume()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ForeignTransaction), s.Status())
	require.Contains(t, s.Detail(), "deposits continue with nonce 3 when")
	require.LessOrEqual(t, s.record().GetNextNonce(), uint64(2), "it is not final")

	s.confirm(d, leader)
	require.Empty(t, s.Status())
	require.Equal(t, s.existing+3, s.Count())
	require.EqualValues(t, 5, s.record().GetNextNonce())
	require.Equal(t, uint64(5), s.Nonce(s.address()))
	require.NoError(t, s.Machine.View().Check())
}

func TestForeignTransactionAfterResumeStopsDepositsAgain(t *testing.T) {
	t.Parallel()
	s, d, leader := used(t, 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.Stopped), s.Status())
	s.Resume()
	s.steal()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.Stopped), s.Status())
	require.NoError(t, d.iterate(t.Context(), leader))
	require.EqualValues(t, 1, s.record().GetNextNonce())
	s.Resume()
	s.confirm(d, leader)
	require.Equal(t, s.existing+3, s.Count())
	require.EqualValues(t, 5, s.record().GetNextNonce())
}

// A paused leader that has seen foreign transactions cannot stop deposits of a later leader.
func TestStopOfAnEarlierSession(t *testing.T) {
	t.Parallel()
	s, d, leader := used(t, 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	s.Resume()
	var late []*fsmpb.Command
	leader.Before = func(c *fsmpb.Command) bool { late = append(late, c); return false }
	require.Error(t, d.iterate(t.Context(), leader))
	require.Len(t, late, 1)
	require.NotNil(t, late[0].GetAdvanceNonce())
	s.confirm(s.controller(), s.Begin())
	leader.Before = nil
	_, err := leader.Propose(t.Context(), late[0])
	require.ErrorIs(t, err, fsm.Refused(fsm.StaleSession))
	require.Equal(t, s.existing+3, s.Count())
	require.EqualValues(t, 4, s.record().GetNextNonce())
}

// A new account can make deposits while the former one is stopped. Open deposits of the former
// one are completed.
func TestNewFundingAccountIsNotStopped(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	leader := s.Begin()
	s.Front.Hook(noSending, nil)
	require.NoError(t, s.controller().iterate(t.Context(), leader))
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SIGNED, s.only().GetState())
	s.Front.Hook(nil, nil)
	s.Propose(fsmpb.NewCommand(&fsmpb.StopAccount{
		ChainId: chaintest.SimulatedChainID,
		Account: s.record().GetAddress(),
		Stop:    &fsmpb.Stop{Reason: "somebody else", Nonce: 7},
	}))
	first := s.record().GetAddress()
	s.cfg.Funding = wallet{chaintest.AccountKey(2)}
	s.Ask("b", 2)
	s.confirm(s.controller(), leader)
	require.Empty(t, s.Status())
	require.Equal(t, s.existing+3, s.Count())
	require.Equal(t, uint64(1), s.Nonce(common.Address(first)))
	require.Equal(t, uint64(2), s.Nonce(s.address()))
	require.NotNil(t, s.Machine.View().Account(chaintest.SimulatedChainID, first).GetStop())
}

func TestForeignTransactionOfAFormerFundingAccount(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	leader := s.Begin()
	s.Front.Hook(noSending, nil)
	require.NoError(t, s.controller().iterate(t.Context(), leader))
	first := s.record().GetAddress()
	s.PayAt(s.account, 0, common.Address{1}, big.NewInt(1), nil)
	s.mine()
	s.Front.Hook(nil, nil)
	s.cfg.Funding = wallet{chaintest.AccountKey(2)}
	s.confirm(s.controller(), leader)
	require.Empty(t, s.Status())
	require.Equal(t, s.existing+1, s.Count())
	require.Equal(t, uint64(1), s.Nonce(s.address()))
	require.NotNil(t, s.Machine.View().Account(chaintest.SimulatedChainID, first).GetStop())
	require.NoError(t, s.Machine.View().Check())
}
