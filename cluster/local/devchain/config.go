package devchain

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/ethereum/go-ethereum/common"
)

// DefaultChainID is "KSWD" in ASCII. No public network uses it.
const DefaultChainID uint64 = 0x4b535744

// DefaultPeriod is the default of Config.Period.
const DefaultPeriod = 500 * time.Millisecond

// minPeriod is the shortest allowed Config.Period. Sealing a block and syncing it to disk take a
// few milliseconds.
const minPeriod = 10 * time.Millisecond

// ForkVersion is the genesis fork version for deposit signatures. No public network has this fork
// version, so the signatures are invalid on public networks.
var ForkVersion = [4]byte{0x10, 0x00, 0x00, 0x38}

// Start returns these errors without changing the folder.
var (
	// ErrForeignDir means that the folder has other files, or contains a chain with another ID,
	// funded account or genesis block.
	ErrForeignDir = errors.New("the folder does not belong to this development chain")

	ErrDirInUse = errors.New("the folder is in use by another development chain")
	// ErrListen means that the RPC address cannot be used, for example because the port is in use.
	ErrListen = errors.New("cannot listen on the RPC address of the development chain")
)

// Config configures a development chain.
type Config struct {
	// Dir is the data folder. It is created if it is missing. It must be empty or have the same
	// chain (same ChainID, Funded, FundedETH and Faucet).
	Dir string
	// RPCAddr is the host:port for JSON-RPC over HTTP, without authentication; port 0 selects a
	// free one.
	RPCAddr string
	// Period is the time between two blocks, with or without transactions: at least 10 ms. 0 means
	// DefaultPeriod.
	Period time.Duration
	// Funded is the account that gets FundedETH in the genesis block. A FundedETH of 0 means
	// 1,000,000,000 ETH.
	Funded    common.Address
	FundedETH uint64
	// Faucet gets 1,000,000,000 ETH in the genesis block, unless it is the zero address.
	Faucet common.Address
	// PQContracts puts the contracts of EIP-8483 into the genesis block of a new chain. A chain
	// that was created without them stays as it is.
	PQContracts bool
	// ChainID is the chain ID (EIP-155). It must not be the ID of a public network. 0 means
	// DefaultChainID.
	ChainID uint64
	// Logger gets the log of the chain, and warnings and errors of go-ethereum. It is optional.
	Logger *slog.Logger
}

// publicChains lists the chain IDs that are rejected, because a transaction signed for one of them
// is valid on that public network.
var publicChains = map[uint64]string{
	1: "mainnet", 5: "goerli", 100: "gnosis", 10200: "chiado", 17000: "holesky", 560048: "hoodi", 11155111: "sepolia",
}

// withDefaults sets defaults and checks the result.
func (c Config) withDefaults() (Config, error) {
	if c.Period == 0 {
		c.Period = DefaultPeriod
	}
	if c.ChainID == 0 {
		c.ChainID = DefaultChainID
	}
	if c.FundedETH == 0 {
		c.FundedETH = defaultBalanceETH
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Dir == "" {
		return c, errors.New("development chain: no data folder")
	}
	if c.Period < minPeriod {
		return c, fmt.Errorf("development chain: period %v is shorter than %v", c.Period, minPeriod)
	}
	if c.Funded == (common.Address{}) {
		return c, errors.New("development chain: no account to fund")
	}
	if c.FundedETH > defaultBalanceETH {
		return c, fmt.Errorf(
			"development chain: a balance of %d ETH exceeds the maximum of %d",
			c.FundedETH,
			uint64(defaultBalanceETH),
		)
	}
	if name, public := publicChains[c.ChainID]; public {
		return c, fmt.Errorf("development chain: chain ID %d belongs to the public network %s", c.ChainID, name)
	}
	if _, _, err := net.SplitHostPort(c.RPCAddr); err != nil {
		return c, fmt.Errorf("development chain: RPC address %q: %w", c.RPCAddr, err)
	}
	return c, nil
}
