package devchain

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/catalyst"
	"github.com/ethereum/go-ethereum/node"

	"github.com/keysteward/keysteward/node/ethereum/pqcontracts"
)

// Chain is a development chain that runs in this process until Close.
type Chain struct {
	config  Config
	url     string
	stack   *node.Node
	backend *eth.Ethereum
	beacon  *catalyst.SimulatedBeacon
	server  *rpcServer
	durable durabilityGate
	log     *slog.Logger

	// stop is closed by Close.
	stop chan struct{}
	// done is closed when no more blocks are sealed.
	done chan struct{}
	// failure is the reason why sealing failed. It may only be read after done is closed.
	failure   error
	closeOnce func() error
}

// Start creates or continues a chain and serves it. The context only limits the start. Errors wrap
// ErrForeignDir, ErrDirInUse, ErrListen or errors of the disk.
func Start(ctx context.Context, config Config) (*Chain, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	config = config.keepingGenesisOf(config.Dir)
	genesisBlock := genesis(config)
	// Listen before the folder is opened, so that the folder stays unchanged if the port is in use.
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", config.RPCAddr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrListen, err)
	}
	chain, err := open(ctx, config, genesisBlock, listener)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return chain, nil
}

// open opens the chain's data folder and serves the chain on listener. If open fails, the caller
// must close listener.
func open(ctx context.Context, config Config, genesisBlock *core.Genesis, listener net.Listener) (*Chain, error) {
	ours := marker{
		ChainID:   config.ChainID,
		Funded:    config.Funded,
		Genesis:   genesisBlock.ToBlock().Hash(),
		Amsterdam: true,

		PQContracts: config.PQContracts,
	}
	found, err := claimFolder(config.Dir, ours)
	if err != nil {
		return nil, err
	}
	if found.Amsterdam {
		// The fork begins with block 1, so the genesis block stays the same.
		genesisBlock.Config.AmsterdamTime = new(genesisBlock.Timestamp + 1)
	}
	c := &Chain{
		config: config,
		url:    "http://" + listener.Addr().String(),
		log:    config.Logger,
		stop:   make(chan struct{}),
		done:   make(chan struct{}),
	}
	c.closeOnce = sync.OnceValue(func() error { return c.shutDown(context.WithoutCancel(ctx)) })
	apis, err := c.openEthereum(genesisBlock)
	if err != nil {
		return nil, err
	}
	if err := c.awaitIndex(ctx); err != nil {
		return nil, errors.Join(err, c.stack.Close())
	}
	c.server, err = serveRPC(listener, apis, &c.durable)
	if err != nil {
		return nil, errors.Join(err, c.stack.Close())
	}
	go c.sealBlocks(c.seal)
	c.log.Info("development chain started", "rpc", c.url, "chainId", config.ChainID,
		"block", c.backend.BlockChain().CurrentBlock().Number, "period", config.Period)
	return c, nil
}

// RPC returns the URL that serves JSON-RPC: http://host:port.
func (c *Chain) RPC() string { return c.url }

// ChainID returns the chain ID (EIP-155).
func (c *Chain) ChainID() uint64 { return c.config.ChainID }

// DepositContract returns the address of the deposit contract.
func (c *Chain) DepositContract() common.Address { return depositContract() }

// PQContract returns the address of the contract that registers post-quantum keys, if the chain has
// it.
func (c *Chain) PQContract() (address common.Address, exists bool) {
	return pqcontracts.Registrations, c.config.PQContracts
}

// Done returns a channel that is closed when the chain stops producing blocks. That happens when
// Close is called, or after a disk error. Close returns that error.
func (c *Chain) Done() <-chan struct{} { return c.done }

// Close stops the chain. It can be called more than once.
func (c *Chain) Close() error { return c.closeOnce() }

func (c *Chain) shutDown(ctx context.Context) error {
	close(c.stop)
	<-c.done
	return errors.Join(c.failure, c.server.close(ctx), c.beacon.Stop(), c.stack.Close())
}

// awaitIndex waits until go-ethereum's transaction index is complete, so that transactions can be
// read by hash. Until then, go-ethereum answers a request for an unknown transaction with an error
// instead of null. A new chain completes the index only after its first block.
func (c *Chain) awaitIndex(ctx context.Context) error {
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	if c.backend.BlockChain().CurrentBlock().Number.Sign() == 0 {
		if err := c.seal(); err != nil {
			return err
		}
	}
	for ctx.Err() == nil {
		if c.backend.BlockChain().TxIndexDone() {
			return nil
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
	return fmt.Errorf("start the development chain: %w", ctx.Err())
}

// sealBlocks produces one block per Period, until Close is called or an error occurs.
func (c *Chain) sealBlocks(seal func() error) {
	defer close(c.done)
	ticker := time.NewTicker(c.config.Period)
	defer ticker.Stop()
	for {
		select {
		case <-c.stop:
			return
		case <-ticker.C:
			if err := c.durable.seal(seal); err != nil {
				c.failure = fmt.Errorf("development chain stopped: %w", err)
				c.log.Error("development chain stopped", "error", err)
				return
			}
		}
	}
}

// seal adds one block and syncs it to disk. If go-ethereum cannot build a block, it logs the
// reason, and the next call tries again.
func (c *Chain) seal() error {
	before := c.backend.BlockChain().CurrentBlock().Number.Uint64()
	c.beacon.Commit()
	if after := c.backend.BlockChain().CurrentBlock().Number.Uint64(); after != before+1 {
		c.log.Warn("block production failed", "head", after)
	}
	if err := c.backend.ChainDb().SyncKeyValue(); err != nil {
		return fmt.Errorf("sync the successor of block %d to disk: %w", before, err)
	}
	return nil
}
