package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

// Config configures [Run].
type Config struct {
	// Client is the API client of the cluster.
	Client *client.Client
	// ExecutionRPC is the http or https URL of an execution client that keeps all
	// logs of the deposit contract.
	ExecutionRPC string
	// HeadersFile is an optional file with HTTP headers for the execution client, one "Name: value"
	// per line.
	HeadersFile string
	// Contract is the address of the deposit contract. On a public network it may be zero, and is
	// then looked up by chain ID.
	Contract common.Address
	// StartBlock is the first block to read. Earlier deposits are ignored.
	StartBlock uint64
	// ForkVersion is the genesis fork version. If it is nil, signatures are checked on public
	// networks only.
	ForkVersion *[4]byte
	// Settle is how long Run keeps rechecking differences. A pending deposit can cause a difference
	// that soon disappears.
	Settle time.Duration
	// Pause is the time between two comparisons (default: three seconds). It is also the first
	// backoff delay after a failed request (default: one second).
	Pause time.Duration
	// Progress receives the number of blocks that were read, and the total. It may be nil.
	Progress func(done, total uint64)
	// Retrying receives the error of a request that will be repeated; it may be nil.
	Retrying func(error)
	// Rechecking receives the number of differences before each pause. The number can be 0 if the
	// comparison is repeated because events are missing. Rechecking may be nil.
	Rechecking func(differences int)
}

// Report is the result of a comparison.
type Report struct {
	ChainID uint64 `json:"chainId"`
	// Head is the newest block that was read.
	Head uint64 `json:"head"`
	// Keys is the number of the cluster's keys, and Deposits is the number of its deposits in each
	// state.
	Keys     int                       `json:"keys"`
	Deposits map[wire.DepositState]int `json:"deposits"`
	// Events is the number of DepositEvents for the cluster's keys. PaidGwei is the amount that the
	// cluster's own transactions paid.
	Events   int    `json:"events"`
	PaidGwei uint64 `json:"paidGwei"`
	// Nonces is the number of checked nonces of funding accounts.
	Nonces int64 `json:"nonces"`
	// Notes describe what could not be compared.
	Notes []string `json:"notes,omitempty"`
	// Differences is empty if cluster and chain match.
	Differences []Difference `json:"differences"`
}

// Run compares the cluster with the chain. It reports a difference only if every comparison finds
// it. Run repeats the comparison until all differences have disappeared or Config.Settle has
// passed. Errors wrap ErrChain, ErrOtherChain or an error of the API client. Without an error the
// report is complete.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	e, err := newEndpoint(cfg)
	if err != nil {
		return nil, err
	}
	books, err := ReadBooks(ctx, cfg.Client)
	if err != nil {
		return nil, err
	}
	r, fork, notes, err := open(ctx, cfg, e, books)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var deadline time.Time
	var persistent []Difference
	for compared := false; ; {
		chain, err := r.read(ctx)
		if deadline.IsZero() {
			// The deadline begins after the first read of the chain, which can take longer than
			// Settle.
			deadline = time.Now().Add(cfg.Settle)
		}
		last := !time.Now().Before(deadline)
		switch {
		case errors.Is(err, errEventsMissing) && !last:
			// A reorg can make events appear to be missing, so the chain is read again.
		case err != nil:
			return nil, err
		default:
			found := compare(books, chain, r.keys, fork)
			if compared {
				found = slices.DeleteFunc(found, func(d Difference) bool {
					return !slices.ContainsFunc(persistent, d.same)
				})
			}
			persistent = found
			compared = true
			if len(persistent) == 0 || last {
				return report(books, chain, persistent, append(notes, chain.notes(books)...)), nil
			}
		}
		if cfg.Rechecking != nil {
			cfg.Rechecking(len(persistent))
		}
		if err := sleep.For(ctx, cmp.Or(cfg.Pause, 3*time.Second)); err != nil {
			return nil, fmt.Errorf("wait for pending deposits: %w", err)
		}
		books, err = ReadBooks(ctx, cfg.Client)
		if err != nil {
			return nil, err
		}
	}
}

// open connects to the execution client and checks that it is on the chain of the cluster's
// deposits.
func open(
	ctx context.Context, cfg Config, e *endpoint, books *Books,
) (r *chainReader, fork *[4]byte, notes []string, err error) {
	r = &chainReader{endpoint: e, progress: cfg.Progress, step: blockRange{blocks: maxBlocks}}
	chain, _, err := r.identify(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	if err := sameChain(chain, books); err != nil {
		return nil, nil, nil, fmt.Errorf("%w: %s", err, e.host)
	}
	fork = cfg.ForkVersion
	if network, ok := publicNetwork(chain.ID); ok {
		if e.contract == (common.Address{}) {
			e.contract = network.DepositContract
		}
		fork = cmp.Or(fork, &network.ForkVersion)
	}
	if e.contract == (common.Address{}) {
		return nil, nil, nil, fmt.Errorf("%w: chain %d is not a public network, so its deposit contract is required",
			ErrOtherChain, chain.ID)
	}
	if fork == nil {
		notes = append(notes,
			fmt.Sprintf("signatures were not verified: the fork version of chain %d was not given", chain.ID))
	}
	r.keys, err = books.keys()
	if err != nil {
		return nil, nil, nil, err
	}
	r.accounts = books.addresses(chain.ID)
	return r, fork, notes, nil
}

// sameChain checks that the chain is the one that the cluster's funding accounts use, by its ID and
// its genesis block.
func sameChain(c *Chain, books *Books) error {
	known := len(books.Accounts) == 0
	for _, a := range books.Accounts {
		if uint64(a.ChainID) != c.ID { //nolint:gosec // not negative
			continue
		}
		known = true
		if !sameHash(a.GenesisHash, c.Genesis) {
			return fmt.Errorf(
				"%w: its genesis block is %s, but the cluster's deposits are on the chain with genesis block %s",
				ErrOtherChain, c.Genesis, a.GenesisHash)
		}
	}
	if !known {
		return fmt.Errorf("%w: its chain ID is %d, but the cluster's deposits are on chain %d",
			ErrOtherChain, c.ID, books.Accounts[0].ChainID)
	}
	return nil
}

func publicNetwork(chainID uint64) (validator.Network, bool) {
	for _, name := range validator.NetworkNames() {
		if n, err := validator.NetworkByName(name); err == nil && n.ChainID == chainID {
			return n, true
		}
	}
	return validator.Network{}, false
}

func report(books *Books, chain *Chain, differences []Difference, notes []string) *Report {
	r := &Report{
		ChainID: chain.ID, Head: chain.Head, Keys: len(books.Keys), Deposits: make(map[wire.DepositState]int),
		Notes: notes, Differences: append([]Difference{}, differences...),
	}
	for _, d := range books.Deposits {
		r.Deposits[d.State]++
	}
	for key, events := range chain.Events {
		r.Events += len(events)
		for _, e := range events {
			if strings.EqualFold(books.Deposits[key].Account, chain.Transactions[e.TxHash].From.Hex()) {
				r.PaidGwei += e.AmountGwei
			}
		}
	}
	for _, a := range books.Accounts {
		if uint64(a.ChainID) == chain.ID { //nolint:gosec // not negative
			r.Nonces += a.NextNonce - a.FirstNonce
		}
	}
	return r
}
