package devchain

import (
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/rawdb"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/catalyst"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/eth/filters"
	"github.com/ethereum/go-ethereum/log"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/rpc"
)

// openEthereum starts go-ethereum, sets stack, backend and beacon, and returns the RPC modules.
func (c *Chain) openEthereum(genesisBlock *core.Genesis) ([]rpc.API, error) {
	stack, err := node.New(nodeConfig(c.config.Dir, captureGethLog(c.config.Logger)))
	if errors.Is(err, node.ErrDatadirUsed) {
		return nil, fmt.Errorf("%w: %s", ErrDirInUse, c.config.Dir)
	}
	if err != nil {
		return nil, fmt.Errorf("open the development chain's folder: %w", err)
	}
	backend, err := eth.New(stack, ethereumConfig(genesisBlock))
	if err != nil {
		err = fmt.Errorf("open the development chain: %w", err)
		if _, mismatch := errors.AsType[*core.GenesisMismatchError](err); mismatch {
			err = fmt.Errorf("%w: %w", ErrForeignDir, err)
		}
		return nil, errors.Join(err, stack.Close())
	}
	if err := stack.Start(); err != nil {
		return nil, fmt.Errorf("start the development chain: %w", err)
	}
	beacon, err := catalyst.NewSimulatedBeacon(0, common.Address{}, backend)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start sealing the development chain: %w", err), stack.Close())
	}
	logs := filters.NewFilterAPI(filters.NewFilterSystem(backend.APIBackend, filters.Config{}))
	c.stack = stack
	c.backend = backend
	c.beacon = beacon
	return append(backend.APIs(), rpc.API{Namespace: "eth", Service: logs}), nil
}

// nodeConfig returns a configuration in which go-ethereum opens no port. RPC is served by rpcServer
// instead.
func nodeConfig(dir string, logger log.Logger) *node.Config {
	return &node.Config{
		Name:    "devchain",
		DataDir: dir,
		P2P:     p2p.Config{NoDiscovery: true},
		Logger:  logger,
	}
}

// ethereumConfig returns a configuration without pruning and write buffers. The package comment
// explains why.
func ethereumConfig(genesisBlock *core.Genesis) *ethconfig.Config {
	config := ethconfig.Defaults
	config.Genesis = genesisBlock
	config.SyncMode = ethconfig.FullSync

	config.StateScheme = rawdb.HashScheme
	config.NoPruning = true
	// 0 means no limit, so the receipts of all blocks can be read by hash.
	config.TransactionHistory = 0
	// The log index is disabled, because updating it takes four times as long as sealing a block.
	config.LogNoHistory = true

	// The cache sizes are in megabytes. The defaults are meant for mainnet, and are much larger.
	config.DatabaseCache = 16
	config.DatabaseHandles = 64
	config.TrieCleanCache = 16
	config.TrieDirtyCache = 0
	config.SnapshotCache = 0

	config.Miner.GasCeil = gasLimit
	config.TxPool.NoLocals = true
	config.TxPool.Journal = ""
	config.BlobPool.Datadir = ""
	return &config
}
