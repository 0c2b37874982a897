package deposits

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"math/big"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// seeds is a SeedSource with a fixed seed, or an error.
type seeds struct {
	number byte
	err    error
}

func (s seeds) Seed(context.Context) (*validator.Seed, error) {
	if s.err != nil {
		return nil, s.err
	}
	return validator.SeedFromBytes(bytes.Repeat([]byte{s.number}, 64))
}

// derivedKeys has the public keys of each seed by index. Most tests use one seed, and a restore
// searches thousands of keys.
var derivedKeys sync.Map

func cachedPublicKeys(ctx context.Context, seed *validator.Seed, indexes []uint64) ([][]byte, error) {
	ofSeed, _ := derivedKeys.LoadOrStore(string(seed.Bytes()), new(sync.Map))
	cache := ofSeed.(*sync.Map)
	pubkeys := make([][]byte, len(indexes))
	for i, index := range indexes {
		// Parallel tests search the same indexes at the same time, so one waits for the other's
		// derivation.
		once, _ := cache.LoadOrStore(index, sync.OnceValues(func() ([][]byte, error) {
			return publicKeys(context.WithoutCancel(ctx), seed, []uint64{index})
		}))
		derived, err := once.(func() ([][]byte, error))()
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		pubkeys[i] = bytes.Clone(derived[0])
	}
	return pubkeys, ctx.Err()
}

// wallet is a Signer with an unencrypted key.
type wallet struct{ key *ecdsa.PrivateKey }

func (w wallet) Address() common.Address { return crypto.PubkeyToAddress(w.key.PublicKey) }

func (w wallet) SignTx(_ context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error) {
	return types.SignTx(tx, types.LatestSignerForChainID(chainID), w.key)
}

// scene is a cluster on a chain, and the configuration of its controllers. Several scenes can
// use one chain, each with its own account and seed.
type scene struct {
	*statetest.Cluster
	*chaintest.Chain
	t        *testing.T
	cfg      Config
	account  *ecdsa.PrivateKey
	seeds    seeds
	existing uint64      // deposits of others on the chain
	first    common.Hash // hash of a block for reorgs
}

// newScene returns a scene that has searched for existing deposits. number selects its account
// and seed.
func newScene(t *testing.T, c *chaintest.Chain, number int, changes ...func(*Config)) *scene {
	t.Helper()
	s := freshScene(t, c, number, changes...)
	genesis, err := c.Client.HeaderByNumber(t.Context(), new(big.Int))
	require.NoError(t, err)
	hash := genesis.Hash()
	s.Propose(fsmpb.NewCommand(&fsmpb.AdoptKeys{Search: &fsmpb.SeedSearch{
		ChainId:     chaintest.SimulatedChainID,
		GenesisHash: hash[:],
		Contract:    s.cfg.Network.DepositContract[:],
		NextIndex:   gapLimit,
		Done:        true,
		BlockNumber: c.Head().Number.Uint64(),
	}}))
	return s
}

// freshScene returns a scene that has not searched for existing deposits.
func freshScene(t *testing.T, c *chaintest.Chain, number int, changes ...func(*Config)) *scene {
	t.Helper()
	s := &scene{
		Cluster: statetest.NewCluster(t), Chain: c, t: t,
		account: chaintest.AccountKey(number), seeds: seeds{number: byte(number)}, existing: c.Count(),
	}
	s.cfg = Config{
		Config: depositindex.Config{
			RPC:           []string{c.Front.URL},
			Network:       c.Network(),
			Confirmations: 1,
			Poll:          10 * time.Millisecond,
		},
		Withdrawal:   Withdrawal{Kind: BLS},
		AmountGwei:   validator.ActivationGwei,
		Funding:      wallet{s.account},
		shortSearch:  true,
		searchedKeys: cachedPublicKeys,
	}
	for _, change := range changes {
		change(&s.cfg)
	}
	return s
}

func (s *scene) address() common.Address { return s.cfg.Funding.Address() }

// controller returns a new controller, as on a new leader.
func (s *scene) controller() *Controller {
	s.t.Helper()
	d, err := New(s.cfg, s.seeds)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { require.NoError(s.t, d.Index().Close()) })
	return d
}

// runUntilStable runs iterations, with a block before each, until nothing changes.
func (s *scene) runUntilStable(d *Controller, in Session) {
	s.t.Helper()
	for range 100 {
		s.mine()
		before := s.Machine.View().Meta().GetAppliedIndex()
		require.NoError(s.t, d.iterate(s.t.Context(), in))
		if s.Machine.View().Meta().GetAppliedIndex() == before {
			return
		}
	}
	s.t.Fatalf("not stable after 100 passes: %v, %s", s.States(), s.Detail())
}

// mine adds a block.
func (s *scene) mine() { s.Backend.Commit() }

// requirePaid checks that all n deposits are final, that the chain has exactly one valid
// DepositEvent per key, and that only deposits used the account's nonces.
func (s *scene) requirePaid(n int) {
	s.t.Helper()
	view := s.Machine.View()
	require.NoError(s.t, view.Check())
	require.Equal(s.t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_FINAL: n},
		s.States(), "status %s", s.Detail())
	require.Equal(s.t, s.existing+uint64(n), s.Count(), "deposits to the contract")
	paid := make(map[validator.PublicKey][]validator.DepositData)
	for _, event := range s.Events() {
		paid[event.PublicKey] = append(paid[event.PublicKey], event)
	}
	for d := range view.Deposits(nil) {
		events := paid[validator.PublicKey(d.GetPubkey())]
		require.Len(s.t, events, 1, "DepositEvents for %x", d.GetPubkey())
		require.NoError(s.t, events[0].Verify(s.cfg.Network.ForkVersion))
	}
	address := s.address()
	require.Equal(s.t, view.Account(chaintest.SimulatedChainID, address[:]).GetNextNonce(),
		s.Nonce(address), "used nonces")
}
