package deposits

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/params"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/tracing"
)

// DefaultInFlight is the default of Config.InFlight. All execution clients accept that many
// pending transactions of one account.
const DefaultInFlight = 16

// MaxInFlight is the maximum of Config.InFlight. A signed deposit takes less than 1 KiB in the Raft
// log.
const MaxInFlight = 512

// MaxStartIndex is the highest value allowed in Config.StartIndexes. EIP-2333 limits key indexes to
// 2^32, and this maximum leaves room for new keys below that limit.
const MaxStartIndex = 4_000_000_000

// DefaultMaxFeeGwei is the default maximum fee in gwei per gas.
const DefaultMaxFeeGwei = 2_000

// DefaultReplaceAfter is the default of Config.ReplaceAfter. On public networks, 25 blocks take
// five minutes.
const DefaultReplaceAfter = 25

// These are the default poll intervals for custom and public networks.
const (
	pollCustom = 500 * time.Millisecond
	pollPublic = 4 * time.Second
)

// PollFor returns the poll interval for a custom network with the given slot duration. A slot has
// at most one block.
func PollFor(slot time.Duration) time.Duration {
	const pollsPerSlot = 4
	return min(max(slot/pollsPerSlot, pollCustom), pollPublic)
}

// ErrConfig is wrapped by all errors about a Config.
var ErrConfig = errors.New("invalid deposit configuration")

// Config configures deposits.
type Config struct {
	// Config selects the chain.
	depositindex.Config
	// Withdrawal determines the withdrawal credentials of new deposits. It is required if a funding
	// account is configured.
	Withdrawal Withdrawal
	// AllowedOwners are the withdrawal addresses that pools and top-ups may use, in addition to the
	// address in Withdrawal.
	AllowedOwners []common.Address
	// Judge reports what the beacon chain did with a withdrawal, exit or consolidation request. It
	// is nil without a beacon node.
	Judge func(context.Context, beacon.Request) (beacon.Verdict, error)
	// ForkAfterGloas returns the name of a fork that is scheduled after the Gloas fork, or "" if
	// there is none. It is nil without a beacon node.
	ForkAfterGloas func(context.Context) (string, error)
	// CheckForks reports which of the chain's forks this program does not know. It may be nil, and
	// must not block.
	CheckForks func() watcher.ForkCheck
	// Izar makes new deposits and top-ups wait while it applies. It may be nil.
	Izar izar.Hold
	// ReadPQLogs returns once the state has the logs of the registration contract up to the head.
	// If it is nil, no post-quantum request is signed.
	ReadPQLogs func(context.Context) error
	// PQPhase says how near the end of registration is. It may be nil, and must not block.
	PQPhase func() pq.Phase
	// AmountGwei is the stake per key in gwei; validator.CheckAmount must accept it.
	AmountGwei uint64
	// InFlight is the maximum number of deposits that are signed and not yet included, 1 to
	// MaxInFlight; 0 means DefaultInFlight.
	InFlight int
	// UnusedBefore is the operator's confirmation that no other party made a deposit for a key of
	// the cluster's seed before StartBlock. The cluster cannot check that, because it reads
	// deposits only from StartBlock on. If the contract has any earlier deposits, nothing is signed
	// without this confirmation.
	UnusedBefore bool
	// StartIndexes are additional key indexes at which the search for existing deposits of the seed
	// begins.
	StartIndexes []uint64
	// MaxFeeWei is the maximum fee in wei per gas, base fee and tip together (EIP-1559); 0 means
	// DefaultMaxFeeGwei.
	MaxFeeWei uint64
	// ReplaceAfter is the number of blocks after which a pending transaction is replaced with
	// higher fees; 0 means DefaultReplaceAfter.
	ReplaceAfter uint64
	// MaxPerDay is the maximum number of deposits within 24 hours of cluster time; 0 is no limit.
	MaxPerDay int
	// SpareKeys is how many keys to keep ready in addition to those that requests have reserved,
	// from 0 to fsm.MaxSpareKeys. A key counts as spare if it is free or if its deposit is still
	// pending.
	SpareKeys int
	// Off disables new deposits. Signed ones are still sent, replaced and tracked.
	Off bool
	// Funding signs for the funding account. It can be [funding.None] if Off is set.
	Funding funding.Signer
	// Tracer is optional.
	Tracer trace.Tracer
	// Origins remembers the API request with which each pod asked for keys, so that a deposit can
	// be traced back to that request. It may be nil.
	Origins *tracing.Origins
	// Metrics is optional.
	Metrics prometheus.Registerer

	// shortSearch makes the search for the seed's existing deposits skip distant key indexes (see
	// needsWideSearch). It is set by tests that share one chain.
	shortSearch bool
	// searchedKeys derives the keys of that search. Tests replace it, so that they derive each key
	// only once.
	searchedKeys func(context.Context, *validator.Seed, []uint64) ([][]byte, error)
}

// complete sets defaults and checks the result.
func (c Config) complete() (Config, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.searchedKeys == nil {
		c.searchedKeys = publicKeys
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.InFlight == 0 {
		c.InFlight = DefaultInFlight
	}
	if c.MaxFeeWei == 0 {
		c.MaxFeeWei = DefaultMaxFeeGwei * params.GWei
	}
	if c.ReplaceAfter == 0 {
		c.ReplaceAfter = DefaultReplaceAfter
	}
	if c.Poll == 0 {
		c.Poll = pollPublic
		if !isPublic(c.Network) {
			c.Poll = pollCustom
		}
	}
	if c.Off {
		c.IdlePoll = idleIndexInterval
	}
	if c.Poll < 0 {
		return c, fmt.Errorf("%w: poll interval %v is negative", ErrConfig, c.Poll)
	}
	if len(c.StartIndexes) > 0 && slices.Max(c.StartIndexes) > MaxStartIndex {
		return c, fmt.Errorf("%w: start index %d of the seed, expected at most %d",
			ErrConfig, slices.Max(c.StartIndexes), uint64(MaxStartIndex))
	}
	if !c.Configured() {
		return c, nil
	}
	return c, c.check()
}

// Pays reports whether there is an execution client and a funding account.
func (c Config) Pays() bool { return c.Configured() && c.Funding != funding.None{} }

// Check validates the configuration. Errors wrap ErrConfig.
func (c Config) Check() error {
	_, err := c.complete()
	return err
}

func (c Config) check() error {
	for _, text := range c.RPC {
		if _, err := outside.ParseURL(text); err != nil {
			return fmt.Errorf("%w: --execution-rpc: %w", ErrConfig, err)
		}
	}
	if err := c.checkNetwork(); err != nil {
		return err
	}
	if err := c.Withdrawal.check(); err != nil && c.Pays() {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err := validator.CheckAmount(c.AmountGwei, c.Withdrawal.example()); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err := c.checkCounts(); err != nil {
		return err
	}
	if c.MaxFeeWei < minTip {
		return fmt.Errorf("%w: maximum fee of %d wei per gas, expected at least %d",
			ErrConfig, c.MaxFeeWei, uint64(minTip))
	}
	cannotPay := !c.Pays() && !c.Off
	if c.Funding == nil || cannotPay {
		return fmt.Errorf("%w: no funding account", ErrConfig)
	}
	return nil
}

func (c Config) checkCounts() error {
	switch {
	case c.InFlight < 1 || c.InFlight > MaxInFlight:
		return fmt.Errorf("%w: %d deposits in flight, expected 1 to %d", ErrConfig, c.InFlight, MaxInFlight)
	case c.SpareKeys < 0 || c.SpareKeys > fsm.MaxSpareKeys:
		return fmt.Errorf("%w: %d spare keys, expected 0 to %d", ErrConfig, c.SpareKeys, fsm.MaxSpareKeys)
	case c.UnusedBefore && c.StartBlock == 0:
		return fmt.Errorf("%w: UnusedBefore requires a start block above 0", ErrConfig)
	case c.MaxPerDay < 0 || c.MaxPerDay > math.MaxInt32:
		return fmt.Errorf("%w: invalid limit of %d deposits per day", ErrConfig, c.MaxPerDay)
	}
	return nil
}

// checkNetwork rejects a custom network that has the name or chain ID of a public one. Deposits on
// such a network could be signed for the wrong fork version, and their ETH would be lost.
func (c Config) checkNetwork() error {
	n := c.Network
	if n.ChainID == 0 || n.DepositContract == ([20]byte{}) {
		return fmt.Errorf("%w: the network has no chain ID or no deposit contract", ErrConfig)
	}
	for _, name := range validator.NetworkNames() {
		public, err := validator.NetworkByName(name)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrConfig, err)
		}
		if (n.Name == name || n.ChainID == public.ChainID) && n != public {
			return fmt.Errorf("%w: network %q with chain ID %d differs from %s", ErrConfig, n.Name, n.ChainID, name)
		}
	}
	if isPublic(n) && c.Confirmations != 0 {
		return fmt.Errorf(
			"%w: network %s finalizes its blocks, but %d confirmations are set: "+
				"--confirmations is only for custom networks",
			ErrConfig, n.Name, c.Confirmations)
	}
	return nil
}

func isPublic(n validator.Network) bool { return slices.Contains(validator.NetworkNames(), n.Name) }
