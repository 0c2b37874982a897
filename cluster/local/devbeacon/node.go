// Package devbeacon simulates a beacon node at the Heze fork for a development chain, so that
// post-quantum keys can be registered on one machine.
//
// It is no consensus client. Every valid deposit becomes an active validator within an epoch, and
// the contract's logs become registrations by Heze's rules. Those validators have no duties, and
// never exit: a few made-up validators fill the committees. The node stores nothing, and reads the
// chain's logs again at each start.
package devbeacon

import (
	"context"
	"fmt"
	"math/big"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/hezesim"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// finalityEpochs is how far the finalized epoch is behind the present one.
const finalityEpochs = 2

// Execution is the development chain, which has no reorgs.
type Execution interface {
	// HeaderByNumber returns the head for nil.
	HeaderByNumber(ctx context.Context, number *big.Int) (*types.Header, error)
	// FilterLogs returns the logs in the order of the chain.
	FilterLogs(ctx context.Context, q ethereum.FilterQuery) ([]types.Log, error)
}

// Config describes the two layers.
type Config struct {
	Execution  Execution
	Network    validator.Network
	PQContract common.Address
	Clock      duties.Chain
	Now        func() time.Time
}

// Node serves the Beacon API.
type Node struct {
	cfg      Config
	perEpoch uint64
	preset   hezesim.Preset

	mu sync.Mutex
	// slot is the head. state is the finalized state, whose validators are also those of the head.
	slot       uint64
	state      hezesim.State
	validators map[validator.PublicKey]*stake
	byIndex    map[uint64]validator.PublicKey
	nextBlock  uint64
}

type stake struct {
	hezesim.Validator

	gwei uint64
}

// New connects to nothing.
func New(cfg Config) *Node {
	//nolint:gosec // small and positive
	return &Node{
		cfg: cfg, perEpoch: uint64(cfg.Clock.SlotsPerEpoch), preset: hezesim.Minimal(int(cfg.Clock.SlotsPerEpoch)),
		validators: make(map[validator.PublicKey]*stake), byIndex: make(map[uint64]validator.PublicKey),
		state: hezesim.State{
			GenesisTime:    uint64(cfg.Clock.GenesisTime),
			ValidatorsRoot: common.HexToHash(cfg.Clock.GenesisValidatorsRoot),
		},
	}
}

// advance moves the head to the present slot. A newly finalized state gets all blocks so far.
func (n *Node) advance(ctx context.Context) error {
	n.slot = uint64(n.cfg.Clock.Slot(n.cfg.Now())) //nolint:gosec // after genesis
	final := (max(n.slot/n.perEpoch, finalityEpochs) - finalityEpochs) * n.perEpoch
	if final <= n.state.Slot && n.nextBlock > 0 {
		return nil
	}
	head, err := n.cfg.Execution.HeaderByNumber(ctx, nil)
	if err != nil {
		return fmt.Errorf("read the development chain: %w", err)
	}
	var logs []types.Log
	if head.Number.Uint64() >= n.nextBlock {
		logs, err = n.cfg.Execution.FilterLogs(ctx, ethereum.FilterQuery{
			FromBlock: new(big.Int).SetUint64(n.nextBlock), ToBlock: head.Number,
			Addresses: []common.Address{n.cfg.Network.DepositContract, n.cfg.PQContract},
		})
		if err != nil {
			return fmt.Errorf("read the development chain: %w", err)
		}
	}
	n.state.Slot, n.state.LatestBlockHash, n.nextBlock = final, head.Hash(), head.Number.Uint64()+1
	for i := range logs {
		n.process(&logs[i])
	}
	return nil
}

func (n *Node) process(log *types.Log) {
	if log.Address == n.cfg.PQContract {
		n.state.Process([hezesim.RecordLength]byte(log.Data), n.find)
		return
	}
	event, err := chain.ParseDepositEvent(log, n.cfg.Network.DepositContract)
	if err != nil {
		return
	}
	if v := n.validators[event.PublicKey]; v != nil {
		v.gwei += event.AmountGwei
		return
	}
	if event.Verify(n.cfg.Network.ForkVersion) != nil {
		return
	}
	// The first indexes are those of the made-up validators, one for each slot of an epoch.
	index := n.perEpoch + uint64(len(n.validators))
	n.byIndex[index] = event.PublicKey
	n.validators[event.PublicKey] = &stake{
		hezesim.Validator{Index: index, Credentials: event.Credentials, IsActive: true}, event.AmountGwei,
	}
}

func (n *Node) find(pubkey [48]byte) *hezesim.Validator {
	if v := n.validators[pubkey]; v != nil {
		return &v.Validator
	}
	return nil
}
