package deposits

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// racingScene has a deposit that is signed, and reaches the chain only after what before does.
func racingScene(t *testing.T, before func(*scene)) *scene {
	t.Helper()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.Withdrawal = Withdrawal{Kind: Address, To: [20]byte{0xaa}}
	})
	s.raiseLevel()
	s.Ask("a", 1)
	s.mine()
	s.Front.Refusing(func(c chaintest.Call) bool { return c.Method == "eth_sendRawTransaction" })
	_ = s.controller().iterate(t.Context(), s.Begin())
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SIGNED, s.only().GetState())
	before(s)
	s.Front.Refusing(nil)
	return s
}

// failingSession loses the first proposal that retires keys.
type failingSession struct {
	Session
	failed bool
}

func (f *failingSession) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	if cmd.GetRetireKeys() != nil && !f.failed {
		f.failed = true
		return nil, errors.New("the leader crashed")
	}
	return f.Session.Propose(ctx, cmd)
}

func TestFrontRunKeyIsRetiredAndStopsDeposits(t *testing.T) {
	t.Parallel()
	chaintest.OnEachFork(t, func(t *testing.T, c *chaintest.Chain) {
		s := racingScene(t, func(s *scene) { s.toppedUp(0); s.deposited(0) })
		key := s.pubkey(0)
		d := s.controller()
		crashing := &failingSession{Session: s.Begin()}
		for i := 0; !crashing.failed; i++ {
			require.Less(t, i, 20, "no key was retired")
			s.mine()
			_ = d.iterate(t.Context(), crashing)
		}
		require.Nil(t, s.Machine.View().Allocation("default", "a"))

		s.runUntilStable(s.controller(), s.Begin())
		view := s.Machine.View()
		require.NoError(t, view.Check())
		require.Equal(t, fsm.RetiredForeign, view.Key(key[:]).GetRetiredReason())
		require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_FINAL, view.Deposit(key[:]).GetState())
		require.Nil(t, view.Allocation("default", "a"))
		require.Equal(t, string(waiting.Stopped), s.Status())
		require.Contains(t, s.Detail(), "front-run")
		require.EqualValues(t, 1, s.Nonce(s.address()), "another key of the same seed was paid for")

		s.Propose(fsmpb.NewCommand(&fsmpb.ResumeDeposits{
			ChainId: chaintest.SimulatedChainID, Account: s.address().Bytes(), Nonce: 1,
		}))
		s.runUntilStable(s.controller(), s.Begin())
		next := s.pubkey(1)
		require.Equal(t, [][]byte{next[:]}, s.Machine.View().Allocation("default", "a").GetKeys())
	})
}

func TestOnlyAValidEarlierDepositRetiresAKey(t *testing.T) {
	t.Parallel()
	nothing := func(*scene) {}
	for name, c := range map[string]struct {
		before, after func(*scene)
	}{
		"invalid signature": {func(s *scene) { s.toppedUp(0) }, nothing},
		"after ours":        {nothing, func(s *scene) { s.deposited(0) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := racingScene(t, c.before)
			d := s.controller()
			leader := s.Begin()
			key := s.pubkey(0)
			require.NoError(t, d.iterate(t.Context(), leader))
			s.mine()
			c.after(s)
			s.runUntilStable(d, leader)
			require.Empty(t, s.Machine.View().Key(key[:]).GetRetiredReason())
			require.Len(t, s.Machine.View().Allocation("default", "a").GetKeys(), 1)
		})
	}
}

// An earlier version let the deposit become final.
func TestFrontRunKeyOfAPodIsRetired(t *testing.T) {
	t.Parallel()
	s := racingScene(t, func(s *scene) { s.deposited(0) })
	d := s.controller()
	leader := s.Begin()
	key := s.pubkey(0)
	for range 2 {
		require.NoError(t, d.iterate(t.Context(), leader))
		s.mine()
	}
	s.Propose(fsmpb.NewCommand(&fsmpb.ObserveDeposits{Observations: []*fsmpb.Observation{
		{Pubkey: key[:], Kind: fsmpb.Observation_KIND_FINAL, BlockHash: s.only().GetBlockHash()},
	}}))
	require.Equal(t, fsmpb.KeyState_KEY_STATE_HELD, s.Machine.View().Key(key[:]).GetState())
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, fsm.RetiredForeign, s.Machine.View().Key(key[:]).GetRetiredReason())
}
