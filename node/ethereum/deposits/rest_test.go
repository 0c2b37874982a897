package deposits

import (
	"math/big"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/sleep"
)

// whileResting plays a story in a cluster that has paid for one key, and now asks only for the head.
func whileResting(t *testing.T, story func(s *scene, leader *Controller)) {
	t.Helper()
	chaintest.InVirtualTime(t, func(t *testing.T, c *chaintest.Chain) {
		s := newScene(t, c, 1)
		s.Ask("a", 1)
		s.runUntilStable(s.controller(), s.Begin())
		leader := s.runNodes(1)
		asked := s.Front.Asked()
		s.wait(3 * pollPublic)
		require.Len(t, asked(), 3)
		story(s, leader)
	})
}

func TestRestEndsAtOnceForADeposit(t *testing.T) {
	t.Parallel()
	whileResting(t, func(s *scene, _ *Controller) {
		asked := s.Front.Asked()
		s.Ask("b", 1)
		s.wait(pollPublic / 2)
		require.Equal(s.t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT])
		require.Contains(s.t, asked(), "eth_chainId", "the chain is checked before signing")
	})
}

func TestRestEndsForChangesOfTheFundingAccount(t *testing.T) {
	t.Parallel()
	whileResting(t, func(s *scene, _ *Controller) {
		before := s.Machine.View().DepositStatus().GetFunds().GetBalanceWei()
		s.PayAt(s.account, s.Nonce(s.address()), common.Address{1}, big.NewInt(1), nil)
		s.mine()
		s.wait(2 * pollPublic)
		require.EqualValues(s.t, waiting.Stopped, s.Status())
		require.NotEqual(s.t, before, s.Machine.View().DepositStatus().GetFunds().GetBalanceWei())
	})
}

func TestRestEndsForAnotherHolderOfTheSeed(t *testing.T) {
	t.Parallel()
	whileResting(t, func(s *scene, leader *Controller) {
		s.deposited(0)
		s.wait(2 * pollPublic)
		require.NotNil(s.t, leader.SeedUse())
	})
}

func TestRestingClusterNoticesAnOutage(t *testing.T) {
	t.Parallel()
	whileResting(t, func(s *scene, _ *Controller) {
		s.Front.Hook(func([]string) bool { return false }, nil)
		s.wait(2 * pollPublic)
		require.EqualValues(s.t, waiting.ChainUnreachable, s.Status())
	})
}

func TestRestingClusterNoticesAClientThatHangs(t *testing.T) {
	t.Parallel()
	const timeout = 15 * time.Second
	whileResting(t, func(s *scene, _ *Controller) {
		s.Front.Hook(func([]string) bool {
			_ = sleep.For(s.t.Context(), timeout)
			return false
		}, nil)
		s.wait(2*timeout + 2*pollPublic)
		require.EqualValues(s.t, waiting.ChainUnreachable, s.Status())
	})
}

func TestRestingClusterSeesEveryBlockAndEveryReorg(t *testing.T) {
	t.Parallel()
	whileResting(t, func(s *scene, leader *Controller) {
		requireCurrent := func() {
			s.wait(pollPublic)
			require.Equal(s.t, s.Head().Hash(), leader.Index().Head().Hash)
			require.True(s.t, leader.Index().Status().Complete)
		}
		fork := s.Head().Hash()
		s.deposited(500)
		requireCurrent()
		s.mine()
		s.deposited(501)
		requireCurrent()
		require.Equal(s.t, s.Count(), leader.Index().Status().Events)

		s.reorg(fork, 4)
		requireCurrent()
		events, err := leader.Index().Seen(s.pubkey(500))
		require.NoError(s.t, err)
		require.NotEmpty(s.t, events, "a deposit that a reorg has removed can be included again")
	})
}

func TestRestingClusterChecksItsChainOnceInAnEpoch(t *testing.T) {
	t.Parallel()
	whileResting(t, func(s *scene, _ *Controller) {
		asked := s.Front.Asked()
		s.wait(32 * 12 * time.Second)
		require.Contains(s.t, asked(), "eth_chainId")
	})
}
