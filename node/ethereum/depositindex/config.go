package depositindex

import (
	"context"
	"log/slog"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
)

// Config selects the chain and its execution clients.
type Config struct {
	// RPC are the JSON-RPC URLs (http or https) of execution clients. One is in use at a time.
	// Without any, nothing is indexed and there are no deposits.
	RPC []string
	// Services has the headers and rate limits of those clients. It may be nil.
	Services *outside.Services
	// Network is a public or a custom network.
	Network validator.Network
	// Confirmations is how many confirmations make a block final on a custom network. With 1, the
	// head block is final at once. With 0, the chain's own finalized block is used.
	Confirmations uint64
	// StartBlock is the first block to index. It is normally 0 or the block in which the deposit
	// contract was created. A later block is safe only if no key of this cluster's seed has a
	// deposit before it. In that case, the execution client must still have the contract's state at
	// block StartBlock-1.
	StartBlock uint64
	// Beacon is optional. With it, old blocks need not be read: see [Index.Anchor].
	Beacon Beacon
	// HeadValidators looks keys up in a beacon node's head state. It returns the validators that
	// have been active since genesis, which need not have an event, and the keys of all other
	// validators. It must be safe for concurrent use. It is nil without a beacon node, and on
	// mainnet, where every validator has an event.
	HeadValidators func(
		context.Context, []validator.PublicKey,
	) (genesis []validator.DepositData, others []validator.PublicKey, err error)
	// HeadMemory is how long the answers of HeadValidators are cached; 0 means 12 seconds.
	HeadMemory time.Duration
	// IndexFile is the path of the index file; if it is empty, a temporary file is used. The file
	// can be deleted while the node is stopped, and is then rebuilt from the chain.
	IndexFile string
	// Poll is the time between checks for new blocks.
	Poll time.Duration
	// IdlePoll, if set, replaces Poll while the index is complete.
	IdlePoll time.Duration
	Logger   *slog.Logger
	// Now is the clock for timeouts and log intervals.
	Now func() time.Time
}

// Configured reports whether there are execution clients.
func (c Config) Configured() bool { return len(c.RPC) > 0 }
