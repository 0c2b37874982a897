package deposits

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/big"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// reorg replaces all blocks after parent by empty ones.
func (s *scene) reorg(parent common.Hash, blocks int) {
	s.t.Helper()
	require.NoError(s.t, s.Backend.Fork(parent))
	s.Backend.Rollback()
	for range blocks {
		s.mine()
	}
}

// confirm runs iterations, with a block before each, until all deposits are final.
func (s *scene) confirm(d *Controller, in Session) {
	s.t.Helper()
	for range 100 {
		s.mine()
		require.NoError(s.t, d.iterate(s.t.Context(), in))
		if n := s.States(); len(n) == 1 && n[fsmpb.DepositState_DEPOSIT_STATE_FINAL] > 0 {
			require.NoError(s.t, d.iterate(s.t.Context(), in))
			return
		}
	}
	s.t.Fatalf("not final after 100 blocks: %v, %s", s.States(), s.Detail())
}

func TestDepositIsSentAgainAfterAReorg(t *testing.T) {
	t.Parallel()
	chaintest.OnEachFork(t, func(t *testing.T, c *chaintest.Chain) {
		var log bytes.Buffer
		s := newScene(t, c, 1, func(cfg *Config) {
			cfg.Confirmations = 3
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		s.Ask("a", 2)
		d := s.controller()
		leader := s.Begin()
		start := s.Head().Hash()
		require.NoError(t, d.iterate(t.Context(), leader))
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Equal(t, 2, s.States()[fsmpb.DepositState_DEPOSIT_STATE_MINED])

		s.reorg(start, 3)
		require.Zero(t, s.Count())
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Equal(t, 2, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT])
		s.confirm(d, leader)
		s.requirePaid(2)
		require.Empty(t, s.Status())
		for deposit := range s.Machine.View().Deposits(nil) {
			for _, message := range []string{"deposit included", "deposit finalized"} {
				line := fmt.Sprintf(`msg="%s" pubkey=0x%x transaction=0x`, message, deposit.GetPubkey())
				require.Equal(t, 1, strings.Count(log.String(), line), "%s once per deposit: %s", message, log.String())
			}
			require.Contains(t, log.String(),
				fmt.Sprintf(`msg="deposit finalized" pubkey=0x%x transaction=0x%x block=%d`,
					deposit.GetPubkey(), deposit.GetTxHash(), deposit.GetBlockNumber()))
		}
	})
}

func TestReorgMovesADepositToAnotherBlock(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	start := s.Head().Hash()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	was := s.only()

	s.reorg(start, 1)
	require.NoError(t, s.Client.SendTransaction(t.Context(), decodedTx(t, was)))
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	is := s.only()
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_MINED, is.GetState())
	require.NotEqual(t, was.GetBlockHash(), is.GetBlockHash())
	s.confirm(d, leader)
	s.requirePaid(1)
}

// decodedTx decodes the logged transaction of a deposit.
func decodedTx(t *testing.T, d *fsmpb.Deposit) *types.Transaction {
	t.Helper()
	tx := new(types.Transaction)
	require.NoError(t, tx.UnmarshalBinary(d.GetAttempts()[0].GetRaw()))
	return tx
}

// only returns the only deposit.
func (s *scene) only() *fsmpb.Deposit {
	s.t.Helper()
	var found *fsmpb.Deposit
	for d := range s.Machine.View().Deposits(nil) {
		require.Nil(s.t, found)
		found = d
	}
	return found
}

func TestDepositIsFinalWhenItsBlockIsFinalized(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 0 })
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	for range 30 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_MINED])
	}
	s.confirm(d, leader)
	require.GreaterOrEqual(t, s.Head().Number.Uint64(), uint64(32))
	s.requirePaid(1)
}

// Another transaction uses the nonce of a logged deposit. Deposits stop until an operator
// resumes them. Then the lost one is repeated with another nonce.
func TestForeignTransactionWithTheNonceOfADeposit(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3; cfg.InFlight = 1 })
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.Backend.Commit() // so that there are final blocks
	}
	s.Front.Hook(noSending, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SIGNED])

	s.PayAt(s.account, 0, common.Address{1}, big.NewInt(1), nil)
	s.mine()
	s.Front.Hook(nil, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ForeignTransaction), s.Status())
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SIGNED], "it is not final that it is lost")

	for range 4 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Equal(t, string(waiting.Stopped), s.Status())
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 2}, s.States())
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()), "the next leader")
	require.Zero(t, s.Count())

	s.Propose(fsmpb.NewCommand(&fsmpb.SetDepositStatus{}))
	require.NoError(t, d.iterate(t.Context(), s.Begin()))
	require.Equal(t, string(waiting.Stopped), s.Status(), "nothing but an operator ends it")
	s.Resume()
	s.confirm(s.controller(), s.Begin())
	require.Equal(t, uint64(2), s.Count())
	require.Equal(t, uint64(3), s.Nonce(s.address()))
	require.NoError(t, s.Machine.View().Check())
}

func TestForeignTransactionWithTheNextNonceStopsDeposits(t *testing.T) {
	t.Parallel()
	for name, included := range map[string]bool{"mined": true, "pending": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, chaintest.NewChain(t), 1)
			s.Ask("a", 1)
			d := s.controller()
			leader := s.Begin()
			s.runUntilStable(d, leader)
			s.Pay(s.account, common.Address{1}, big.NewInt(1), nil)
			if included {
				s.mine()
			}
			s.Ask("b", 1)
			require.NoError(t, d.iterate(t.Context(), leader))
			require.Equal(t, map[bool]string{
				true:  string(waiting.Stopped),
				false: string(waiting.ForeignTransaction),
			}[included], s.Status())
			require.Contains(t, s.Detail(), "keysteward deposits resume")
			require.Contains(t, s.Detail(), "--funding-keystore")
			require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_PLANNED])
		})
	}
}

func TestFundingAccountIsRecordedWithoutPendingTransactions(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	s.Pay(s.account, common.Address{1}, big.NewInt(1), nil)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.PendingTransactions), s.Status())
	s.runUntilStable(d, leader)
	s.requirePaid(1)
	require.Equal(t, uint64(2), s.Nonce(s.address()))
}

func TestMissingFinalTransactions(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	start := s.Head().Hash()
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	s.requirePaid(1)
	s.reorg(start, 5)
	s.Ask("b", 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ChainReset), s.Status())
	require.Equal(t, uint64(0), s.Count())
}

func TestEventsAreReadAgainAfterAReorg(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 4 })
	start := s.Head().Hash()
	for range 3 {
		s.mine()
	}
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, uint64(4), d.Index().Status().NextBlock)

	s.reorg(start, 0)
	input, wei := s.depositOf(0)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	for range 5 {
		s.mine()
	}
	s.Ask("a", 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	s.requireRetired(1)
	require.Zero(t, s.Nonce(s.address()))
}
