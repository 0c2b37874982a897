package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
)

// customInterval is the time between two checks of the validators of a custom network, whose
// epochs may be short.
const customInterval = 12 * time.Second

// urlList is a repeatable flag, kept with one URL per line. In a value, only a comma before a scheme
// separates URLs: a password can contain one.
type urlList string

var nextURL = regexp.MustCompile(`(?i)\s*,\s*(https?://)`)

// Set implements pflag.Value. An empty value removes earlier ones.
func (l *urlList) Set(value string) error {
	if *l != "" && value != "" {
		value = string(*l) + "\n" + value
	}
	*l = urlList(nextURL.ReplaceAllString(value, "\n$1"))
	return nil
}

// String implements pflag.Value.
func (l *urlList) String() string { return strings.Join(l.urls(), ",") }

// Type implements pflag.Value.
func (*urlList) Type() string { return "string" }

func (l *urlList) urls() []string { return strings.Split(string(*l), "\n") }

func (o *options) beaconConfig() (beacon.Config, error) {
	urls := o.beaconAPI.urls()
	cfg := beacon.Config{URL: urls[0], Fallbacks: urls[1:]}
	if o.deposits.network == "" {
		return cfg, errors.New("--beacon-api needs --network: exits on another network must not retire keys")
	}
	var err error
	if cfg.Network, err = o.deposits.networkOf(); err != nil {
		return cfg, err
	}
	if cfg.Network.Name == networkCustom {
		cfg.Every = customInterval
	}
	if err := cfg.Check(); err != nil {
		return cfg, fmt.Errorf("--beacon-api: %w", err)
	}
	return cfg, nil
}

// exitControllers returns none without a beacon node.
func (o *options) exitControllers(log *slog.Logger, registry prometheus.Registerer) ([]node.Controller, error) {
	if o.beaconAPI == "" {
		return nil, nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return nil, err
	}
	cfg.Logger, cfg.Metrics = log, registry
	controller, err := beacon.New(cfg)
	if err != nil {
		return nil, fmt.Errorf("--beacon-api: %w", err)
	}
	return []node.Controller{node.ControllerFunc("exits", func(ctx context.Context, s *node.Session) error {
		return controller.Run(ctx, s)
	})}, nil
}

// submitTimeout is per request while an operator waits.
const submitTimeout = 10 * time.Second

// addBeacon gives the API its beacon node, if there is one.
func (o *options) addBeacon(api *validators.Config) error {
	if o.beaconAPI == "" {
		return nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return err
	}
	cfg.Timeout = submitTimeout
	e, err := beacon.NewExits(cfg)
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	api.Beacon, api.JustifiedEpoch = e, e.JustifiedEpoch
	return nil
}

// beaconDeposits returns nil if earlier deposits are read from the execution client.
func (o *options) beaconDeposits() (depositindex.Beacon, error) {
	if o.beaconAPI == "" || o.deposits.indexAll {
		return nil, nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return nil, err
	}
	d, err := beacon.NewDeposits(cfg)
	if err != nil {
		return nil, fmt.Errorf("--beacon-api: %w", err)
	}
	return d, nil
}

// checkRestored returns nil without a beacon node, or if the chain's clock is unknown.
func (o *options) checkRestored(chain *validators.Chain) (func(context.Context, *fsm.View) error, error) {
	if o.beaconAPI == "" || chain == nil {
		return nil, nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return nil, err
	}
	cfg.Timeout = submitTimeout
	l, err := beacon.NewLiveness(cfg, chain.GenesisTime, time.Duration(chain.SecondsPerSlot*chain.SlotsPerEpoch)*time.Second)
	if err != nil {
		return nil, fmt.Errorf("--beacon-api: %w", err)
	}
	return func(ctx context.Context, view *fsm.View) error { return l.CheckRestored(ctx, view, time.Now()) }, nil
}
