package server

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	execution "github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// customNetworkInterval is how often the validators are checked on a custom network, where epochs
// may be short.
const customNetworkInterval = 12 * time.Second

// urlList is the value of a repeatable flag, stored with one URL per line. Within one value, a
// comma separates URLs only if a scheme follows it, because a password in a URL can contain commas.
type urlList string

var urlSeparator = regexp.MustCompile(`(?i)\s*,\s*(https?://)`)

// Set implements pflag.Value. An empty value clears the list.
func (l *urlList) Set(value string) error {
	value = strings.TrimSpace(value) // A value from a Secret often ends with a newline.
	if *l != "" && value != "" {
		value = string(*l) + "\n" + value
	}
	*l = urlList(urlSeparator.ReplaceAllString(value, "\n$1"))
	return nil
}

// String implements pflag.Value.
func (l *urlList) String() string { return strings.Join(l.urls(), ",") }

// Type implements pflag.Value.
func (*urlList) Type() string { return "string" }

func (l *urlList) urls() []string { return strings.Split(string(*l), "\n") }

func (o *options) beaconConfig() (beaconapi.Config, error) {
	urls := o.beaconAPI.urls()
	cfg := beaconapi.Config{URL: urls[0], Fallbacks: urls[1:], Services: o.beaconNodes, HTTP: o.sockets.httpClient()}
	if o.deposits.network == "" {
		return cfg, errors.New("--beacon-api needs --network, so that exits on another network cannot retire keys")
	}
	var err error
	cfg.Network, err = o.deposits.resolveNetwork()
	if err != nil {
		return cfg, err
	}
	if cfg.Network.Name == networkCustom {
		cfg.Every = customNetworkInterval
		cfg.GenesisTime = o.deposits.customGenesisTime()
	}
	// If the flags are invalid, chain is nil, and another caller of beaconChain reports the error.
	if chain, _ := o.deposits.beaconChain(); chain != nil {
		cfg.Network.GenesisValidatorsRoot = chain.GenesisValidatorsRoot
	}
	if err := cfg.Check(); err != nil {
		return cfg, fmt.Errorf("--beacon-api: %w", err)
	}
	return cfg, nil
}

// addExitControllers adds the controller that watches the beacon chain for exits. It does nothing
// without a beacon node.
func (o *options) addExitControllers(c *components) error {
	if o.beaconAPI == "" {
		return nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return err
	}
	cfg.Logger = c.log
	cfg.Metrics = c.metrics
	c.beacon, err = beacon.New(cfg)
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	c.beaconControllers = append(c.beaconControllers,
		node.ControllerFunc("exits", func(ctx context.Context, s *node.Session) error {
			var watching sync.WaitGroup
			defer watching.Wait()
			watching.Go(func() { c.beacon.Watch(ctx) })
			return c.beacon.Run(ctx, s)
		}))
	return nil
}

func (c *components) reportBeacon(r *facts.Report) {
	if c.beacon == nil {
		return
	}
	if c.genesis != nil {
		r.OtherGenesis = c.genesis.Others(c.node.View())
	}
	if c.dutyWatcher != nil {
		r.Chain = c.dutyWatcher.Summary()
	}
	if c.confirmer != nil {
		r.Confirmation = c.confirmer.Report(time.Now())
	}
	problems, usable := c.beacon.Problems()
	for _, p := range problems {
		r.BeaconProblems = append(r.BeaconProblems, facts.BeaconProblem(p))
		r.BeaconUsable = usable
	}
}

// submitTimeout limits a request to the beacon node for which an operator is waiting.
const submitTimeout = 10 * time.Second

// beaconExits returns the client that checks and submits exits, or nil without a beacon node.
func (o *options) beaconExits(view func() *fsm.View) (*beacon.Exits, error) {
	if o.beaconAPI == "" {
		return nil, nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return nil, err
	}
	cfg.Timeout = submitTimeout
	e, err := beacon.NewExits(cfg)
	if err != nil {
		return nil, fmt.Errorf("--beacon-api: %w", err)
	}
	e.FollowState(view)
	return e, nil
}

// addBeacon gives the API its beacon node, if there is one.
func (o *options) addBeacon(api *validators.Config, view func() *fsm.View) error {
	e, err := o.beaconExits(view)
	api.GenesisUnseen = e == nil && o.deposits.mayLackDepositEvents()
	api.DepositsUnseen = len(o.deposits.rpc) == 0
	if e != nil {
		api.Beacon = e
		api.JustifiedEpoch = e.JustifiedEpoch
		api.PrevailingJustified = e.PrevailingJustified
		api.AgreedChain = e.AgreedChain
		api.QueueObstacle = e.QueueObstacle
		api.IncomingOf = e.IncomingOf
		api.Lookup = e.Lookup
		api.HeadSlot = e.HeadSlot
	}
	return err
}

// addBeaconToDeposits gives the deposit controller its beacon node, if there is one.
func (o *options) addBeaconToDeposits(d *deposits.Config, view func() *fsm.View) error {
	e, err := o.beaconExits(view)
	if e == nil {
		return err
	}
	d.Judge = e.Judge
	d.ForkAfterGloas = e.ForkAfterGloas
	cfg, err := o.beaconConfig()
	if err != nil {
		return err
	}
	if !o.deposits.indexAll {
		finalized, err := beacon.NewDeposits(cfg)
		if err != nil {
			return err
		}
		finalized.FollowState(view)
		d.Beacon = finalized
	}
	if !o.deposits.mayLackDepositEvents() {
		return nil
	}
	// Lookups in the head state get their own reader, so that their failovers do not change the
	// order in which d.Beacon tries the beacon nodes.
	head, err := beacon.NewDeposits(cfg)
	if err != nil {
		return err
	}
	head.FollowState(view)
	d.HeadValidators = head.HeadValidators
	if cfg.Network.Name != networkCustom {
		d.HeadMemory = time.Hour // The genesis state of a public network never changes.
	}
	return nil
}

// addWatcher adds the controller that watches the validators' duties on the beacon chain. It adds
// none without a beacon node, or if the genesis time of the chain is unknown.
func (o *options) addWatcher(c *components, chain *validators.Chain) error {
	if chain == nil {
		return nil
	}
	slot := time.Duration(chain.SecondsPerSlot) * time.Second
	c.overview.Genesis = chain.GenesisTime
	c.overview.Slot = slot
	c.overview.Epoch = slot * time.Duration(chain.SlotsPerEpoch)
	if o.beaconAPI == "" {
		return nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return err
	}
	cfg.Logger = c.log
	cfg.Metrics = c.metrics
	if len(o.deposits.rpc) > 0 {
		cfg.Transactions = func(ctx context.Context, blockHash [32]byte) ([]beaconapi.Transaction, error) {
			found, err := execution.Transactions(ctx, o.deposits.clients, o.deposits.rpc, blockHash)
			list := make([]beaconapi.Transaction, len(found))
			for i, tx := range found {
				list[i] = beaconapi.Transaction(tx)
			}
			return list, err
		}
	}
	//nolint:gosec // positive
	c.dutyWatcher, err = watcher.New(cfg, chain.GenesisTime, slot, uint64(chain.SlotsPerEpoch))
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	c.dutyWatcher.AddTo(c.epochLedger)
	c.dutyWatcher.ExportFrom(c.node.View, c.overview.Reports.Chain)
	c.beaconControllers = append(c.beaconControllers,
		node.ControllerFunc("watcher", func(ctx context.Context, s *node.Session) error {
			c.dutyWatcher.SendResultsTo(c.signer.Shares().RecordChain)
			from, to := s.WithoutLeader()
			return c.dutyWatcher.Run(ctx, s, c.overview.Reports.Chain(), duty.Span{From: from, To: to})
		}))
	return c.addJustifiedRecorder(cfg, chain)
}

// addJustifiedRecorder adds the controller that records the highest justified epoch. The slashing
// protection files that come with keystores use it as their source epoch.
func (c *components) addJustifiedRecorder(cfg beaconapi.Config, chain *validators.Chain) error {
	slot := time.Duration(chain.SecondsPerSlot) * time.Second
	perEpoch := uint64(chain.SlotsPerEpoch) //nolint:gosec // positive
	recorder, err := beacon.NewJustifiedRecorder(cfg, chain.GenesisTime, slot, perEpoch)
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	run := func(ctx context.Context, s *node.Session) error { return recorder.Run(ctx, s) }
	c.beaconControllers = append(c.beaconControllers, node.ControllerFunc("justified", run))
	return nil
}

// checkForks reports whether the chain runs forks that this version does not know. Without a duty
// watcher, it returns a completed check with no unknown forks, so that deposits do not wait.
func (c *components) checkForks() watcher.ForkCheck {
	if c.dutyWatcher == nil {
		return watcher.ForkCheck{Asked: true, Answered: true}
	}
	return c.dutyWatcher.CheckForks(time.Now())
}
