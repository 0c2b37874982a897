package depositindex

import (
	"log/slog"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Config selects the chain and its execution clients.
type Config struct {
	// RPC are the JSON-RPC URLs (http or https) of execution clients. One is in use at a time.
	// Without any, nothing is indexed and there are no deposits.
	RPC []string
	// Network is a public or a custom network.
	Network validator.Network
	// Confirmations is the depth at which a block of a custom network is final: 1 is the head
	// block. 0 means the chain's finalized block.
	Confirmations uint64
	// StartBlock is the first block to index. It is 0, the block in which the deposit contract was created, or a later block
	// before which no key of this cluster's seed has a deposit. For a later block, the execution client must have the
	// contract's state in the block before it.
	StartBlock uint64
	// Beacon is optional. With it, old blocks need not be read: see [Index.Anchor].
	Beacon Beacon
	// IndexFile is the path of the index file; if it is empty, a temporary file is used. The file can be deleted while the node
	// is stopped, and is then rebuilt from the chain.
	IndexFile string
	// Poll is the time between checks for new blocks.
	Poll   time.Duration
	Logger *slog.Logger
	// Now is the clock for timeouts and log intervals.
	Now func() time.Time
}

// Configured reports whether there are execution clients.
func (c Config) Configured() bool { return len(c.RPC) > 0 }
