package chaintest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/rawdb"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/eth/filters"
	"github.com/ethereum/go-ethereum/miner"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// blocksPerEpoch is the distance between two finalized blocks.
const blocksPerEpoch = 32

// blocksBuilt counts the blocks of all chains and branches, so that no two blocks are equal.
var blocksBuilt atomic.Int64

// Backend is go-ethereum with its own block builder, transaction pool and JSON-RPC methods. It runs
// one call at a time, and each call has taken full effect when it returns: a transaction that was
// accepted is in the next block, and a new block's receipts can be read. A block whose number is a
// multiple of 32 is finalized at once.
type Backend struct {
	t    testing.TB
	geth *eth.Ethereum
	rpc  *rpc.Server

	jobs     chan func() error
	outcomes chan error
}

func newBackend(t testing.TB, genesis *core.Genesis) *Backend {
	t.Helper()
	stack, err := node.New(&node.Config{KeyStoreDir: t.TempDir(), P2P: p2p.Config{NoDiscovery: true, NoDial: true}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, stack.Close()) })
	geth, err := eth.New(stack, gethConfig(genesis))
	require.NoError(t, err)
	stack.RegisterAPIs([]rpc.API{
		{Namespace: "eth", Service: filters.NewFilterAPI(filters.NewFilterSystem(geth.APIBackend, filters.Config{}))},
		{Namespace: "eth", Service: submitter{geth}},
	})
	require.NoError(t, stack.Start())
	server, err := stack.RPCHandler()
	require.NoError(t, err)
	b := &Backend{t: t, geth: geth, rpc: server, jobs: make(chan func() error), outcomes: make(chan error)}

	// Every block writes its own entries of the transaction index, so the background indexer is
	// told that none are missing. The indexer reads this mark at the next head. Until then,
	// go-ethereum answers requests for unknown receipts with an error.
	rawdb.WriteTxIndexTail(geth.ChainDb(), 0)
	require.NoError(t, b.setHead(geth.BlockChain().Genesis()))
	require.Eventually(t, geth.BlockChain().TxIndexDone, time.Minute, time.Millisecond)

	go b.work()
	t.Cleanup(func() { close(b.jobs) })
	return b
}

func gethConfig(genesis *core.Genesis) *ethconfig.Config {
	config := ethconfig.Defaults
	config.Genesis = genesis
	config.SyncMode = ethconfig.FullSync
	config.StateScheme = rawdb.HashScheme
	config.LogNoHistory = true
	config.TxPool.NoLocals = true
	config.TxPool.AccountSlots = 512
	// After this time, go-ethereum adds no more transactions to a block.
	config.Miner.Recommit = time.Hour
	config.RPCEVMTimeout = 0
	config.TrieCleanCache = 0
	config.SnapshotCache = 0
	config.DatabaseCache = 1
	return &config
}

// work runs all jobs. A mutex would order them too, but a caller in virtual time must not share its
// channels with the goroutines of go-ethereum.
func (b *Backend) work() {
	for job := range b.jobs {
		b.outcomes <- job()
	}
}

func (b *Backend) do(job func() error) error {
	b.jobs <- job
	return <-b.outcomes
}

// Commit adds a block with the pending transactions, and returns its hash.
func (b *Backend) Commit() (hash common.Hash) {
	b.t.Helper()
	assert.NoError(b.t, b.do(func() error {
		block, err := b.build()
		if err != nil {
			return fmt.Errorf("build a block: %w", err)
		}
		if _, err := b.geth.BlockChain().InsertBlockWithoutSetHead(b.t.Context(), block, false); err != nil {
			return fmt.Errorf("insert block %d: %w", block.Number(), err)
		}
		hash = block.Hash()
		return b.setHead(block)
	}))
	return hash
}

func (b *Backend) build() (*types.Block, error) {
	parent := b.geth.BlockChain().CurrentBlock()
	args := &miner.BuildPayloadArgs{
		Parent: parent.Hash(), Timestamp: parent.Time + 1, BeaconRoot: &common.Hash{}, Withdrawals: types.Withdrawals{},
		Random: common.BigToHash(big.NewInt(blocksBuilt.Add(1))),
	}
	if b.geth.BlockChain().Config().IsAmsterdam(parent.Number, args.Timestamp) {
		args.SlotNum = &args.Timestamp
	}
	block, _, err := b.geth.Miner().BuildTestingPayload(args, nil, false, nil)
	return block, err
}

func (b *Backend) setHead(block *types.Block) error {
	blocks := b.geth.BlockChain()
	if _, err := blocks.SetCanonical(block); err != nil {
		return fmt.Errorf("make block %d the head: %w", block.Number(), err)
	}
	blocks.SetSafe(block.Header())
	blocks.SetFinalized(blocks.GetHeaderByNumber(block.NumberU64() / blocksPerEpoch * blocksPerEpoch))
	return b.geth.TxPool().Sync()
}

// Fork makes an earlier block the head. The transactions of the blocks after it return to the pool.
func (b *Backend) Fork(parent common.Hash) error {
	return b.do(func() error {
		block := b.geth.BlockChain().GetBlockByHash(parent)
		if block == nil {
			return fmt.Errorf("the chain has no block %s", parent)
		}
		return b.setHead(block)
	})
}

// Rollback drops all transactions from the pool.
func (b *Backend) Rollback() {
	_ = b.do(func() error {
		b.geth.TxPool().Clear()
		return nil
	})
}

// ServeHTTP answers a JSON-RPC request.
func (b *Backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	detached := r.WithContext(context.WithoutCancel(r.Context()))
	_ = b.do(func() error {
		b.rpc.ServeHTTP(w, detached)
		return nil
	})
}

// answer returns the response to a JSON-RPC request.
func (b *Backend) answer(ctx context.Context, body []byte) ([]byte, error) {
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	response := httptest.NewRecorder()
	b.ServeHTTP(response, request)
	if response.Code != http.StatusOK {
		return nil, fmt.Errorf("go-ethereum answered with status %d: %s", response.Code, response.Body)
	}
	return response.Body.Bytes(), nil
}

// submitter replaces go-ethereum's eth_sendRawTransaction, which returns before the transaction
// counts as pending.
type submitter struct{ geth *eth.Ethereum }

var errFeeCap = errors.New("tx fee exceeds the configured cap (1.00 ether)")

// SendRawTransaction implements eth_sendRawTransaction, with go-ethereum's default limit on fees.
func (s submitter) SendRawTransaction(raw hexutil.Bytes) (common.Hash, error) {
	tx := new(types.Transaction)
	if err := tx.UnmarshalBinary(raw); err != nil {
		return common.Hash{}, err
	}
	fee := new(big.Int).Sub(tx.Cost(), tx.Value())
	if fee.Cmp(big.NewInt(params.Ether)) > 0 {
		return common.Hash{}, errFeeCap
	}
	return tx.Hash(), s.geth.TxPool().Add([]*types.Transaction{tx}, true)[0]
}
