package deposits

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// externalFunding returns an external signer without a pause after refusals.
func externalFunding(t *testing.T, endpoint string, key *ecdsa.PrivateKey) *funding.External {
	t.Helper()
	funding, err := funding.FromExternal(endpoint, crypto.PubkeyToAddress(key.PublicKey))
	require.NoError(t, err)
	funding.RefusalPause = 0
	return funding
}

// Transactions signed before the refusal are sent.
func TestSignerRefusesSomeDeposits(t *testing.T) {
	t.Parallel()
	var agree atomic.Bool
	url := chaintest.ServeSigner(t,
		&chaintest.Signer{Answer: func(ctx context.Context, n int, tx *types.Transaction) (*types.Transaction, error) {
			if tx.Nonce() >= 2 && !agree.Load() {
				return nil, errors.New("two are enough")
			}
			return chaintest.Honest(ctx, n, tx)
		}})
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.Funding = externalFunding(t, url, chaintest.AccountKey(1))
	})
	s.Ask("a", 4)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Equal(t, map[fsmpb.DepositState]int{
		fsmpb.DepositState_DEPOSIT_STATE_FINAL: 2, fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 2,
	}, s.States())
	require.Equal(t, string(waiting.SignerRefused), s.Status())
	require.Contains(t, s.Detail(), "two are enough")
	agree.Store(true)
	s.runUntilStable(d, leader)
	s.requirePaid(4)
	require.Empty(t, s.Status())
}

func TestWrongSignatureIsNotUsed(t *testing.T) {
	t.Parallel()
	chain := chaintest.NewChain(t)
	for name, answer := range map[string]func(context.Context, int, *types.Transaction) (*types.Transaction, error){
		"another transaction": func(_ context.Context, _ int, tx *types.Transaction) (*types.Transaction, error) {
			return types.SignNewTx(chaintest.AccountKey(1),
				types.LatestSignerForChainID(tx.ChainId()), &types.DynamicFeeTx{
					ChainID: tx.ChainId(), Nonce: tx.Nonce(), To: &common.Address{1}, Value: tx.Value(),
					Gas: tx.Gas(), GasTipCap: tx.GasTipCap(), GasFeeCap: tx.GasFeeCap(),
				})
		},
		"another account": func(_ context.Context, _ int, tx *types.Transaction) (*types.Transaction, error) {
			return types.SignTx(tx, types.LatestSignerForChainID(tx.ChainId()), chaintest.AccountKey(2))
		},
		"no signature": func(_ context.Context, _ int, tx *types.Transaction) (*types.Transaction, error) {
			return tx, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := chaintest.ServeSigner(t, &chaintest.Signer{Answer: answer})
			s := newScene(t, chain, 1, func(cfg *Config) {
				cfg.Funding = externalFunding(t, url, chaintest.AccountKey(1))
			})
			s.Ask("a", 2)
			require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
			require.Equal(t, string(waiting.SignerRefused), s.Status(), s.Detail())
			require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 2}, s.States())
			require.Zero(t, s.Count())
		})
	}
}

func TestPassEndsWhileTheSignerHangs(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	asleep, wake := context.WithCancel(context.Background()) //nolint:usetesting // ends before the server's cleanup
	url := chaintest.ServeSigner(t, &chaintest.Signer{
		Answer: func(context.Context, int, *types.Transaction) (*types.Transaction, error) {
			cancel()
			<-asleep.Done()
			return nil, errors.New("too late")
		},
	})
	t.Cleanup(wake)
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.Funding = externalFunding(t, url, chaintest.AccountKey(1))
	})
	s.Ask("a", 1)
	began := time.Now()
	require.NoError(t, s.controller().Run(ctx, s.Begin()))
	require.Less(t, time.Since(began), 25*time.Second, "no longer than a signer may take")
	wake()
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 1}, s.States())
}
