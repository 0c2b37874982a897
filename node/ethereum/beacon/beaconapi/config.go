package beaconapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
)

// ErrConfig is wrapped by all errors about a Config.
var ErrConfig = errors.New("invalid beacon node configuration")

// Epoch is the duration of an epoch on public networks. Blocks become final once per epoch.
const Epoch = 32 * 12 * time.Second

const (
	defaultBatch   = 500
	defaultTimeout = 30 * time.Second
)

// Config says which beacon nodes to use, and how.
type Config struct {
	// URL is the URL of the Beacon API. Only its scheme and host appear in errors and logs.
	URL string
	// Fallbacks are the URLs of further beacon nodes, for failover.
	Fallbacks []string
	// Services has the headers and rate limits of the beacon nodes. It may be nil.
	Services *outside.Services
	// Network is the expected network.
	Network validator.Network
	// GenesisTime is the expected network's genesis time, in Unix seconds. 0 accepts any time.
	GenesisTime uint64
	// Every is the time between the starts of two scans. A scan checks the validators of all keys
	// once. 0 means Epoch.
	Every time.Duration
	// Batch is the number of keys per request; 0 means 500.
	Batch int
	// Timeout limits each request. 0 means 30 s.
	Timeout time.Duration
	// Transactions returns the transactions of the execution block with this hash. It is optional:
	// without it, the watcher cannot tell whether a builder has paid for a block.
	Transactions func(ctx context.Context, blockHash [32]byte) ([]Transaction, error)
	// HTTP is optional.
	HTTP *http.Client
	// Logger and Metrics are optional.
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// Check validates the configuration. Errors wrap ErrConfig.
func (c Config) Check() error {
	for _, text := range URLsOf(c) {
		if u, err := outside.ParseURL(text); err != nil || u.Fragment != "" {
			return fmt.Errorf("%w: %w", ErrConfig, outside.ErrURL)
		}
	}
	if c.Network.ChainID == 0 {
		return fmt.Errorf("%w: no network", ErrConfig)
	}
	if c.Every < 0 || c.Batch < 0 || c.Timeout < 0 {
		return fmt.Errorf("%w: negative duration or batch size", ErrConfig)
	}
	return nil
}

// URLsOf returns the URLs of all beacon nodes. They can contain credentials.
func URLsOf(c Config) []string { return append([]string{c.URL}, c.Fallbacks...) }

func (c Config) withDefaults() Config {
	if c.Every == 0 {
		c.Every = Epoch
	}
	if c.Batch == 0 {
		c.Batch = defaultBatch
	}
	if c.Timeout == 0 {
		c.Timeout = defaultTimeout
	}
	if c.HTTP == nil {
		c.HTTP = &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: 2 * Epoch}}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	return c
}

// Transaction is a transaction of an execution block.
type Transaction struct {
	From, To   [20]byte
	ToContract bool
	// Empty is true if the transaction moved no ETH to its recipient.
	Empty bool
	Input string
}
