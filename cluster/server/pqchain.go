package server

import (
	"context"
	"fmt"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/pqchain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const flagPQContract = "pq-contract"

// customNetworkPQPoll is the pause between two readings of the contract's logs on a custom network,
// where slots may be short.
const customNetworkPQPoll = 2 * time.Second

// parsePQContract returns zero if the flag is not set.
func (o *depositOptions) parsePQContract() (common.Address, error) {
	if o.pqContract == "" {
		return common.Address{}, nil
	}
	address, err := validator.ParseAddress(o.pqContract)
	if err != nil {
		return address, fmt.Errorf("--%s: %w", flagPQContract, err)
	}
	return address, nil
}

// addPQChain adds the controller that reads post-quantum requests. It adds none without an
// execution client and without a beacon node.
func (o *options) addPQChain(c *components, d deposits.Config) (err error) {
	if len(d.RPC) == 0 && o.beaconAPI == "" {
		return nil
	}
	cfg := pqchain.Config{
		Network: d.Network, RPC: d.RPC, Services: d.Services, Confirmations: d.Confirmations,
		SchedulesHeze: func() bool { return c.dutyWatcher != nil && c.dutyWatcher.SchedulesHeze() },
		Logger:        c.log, Metrics: c.metrics,
	}
	if o.deposits.network == networkCustom {
		cfg.Poll = customNetworkPQPoll
	}
	cfg.Contract, err = o.deposits.parsePQContract()
	if err != nil {
		return err
	}
	if o.beaconAPI != "" {
		beacon, err := o.beaconConfig()
		if err != nil {
			return err
		}
		cfg.Beacon = &beacon
	}
	c.pqChain, err = pqchain.New(cfg)
	if err != nil {
		return err
	}
	run := func(ctx context.Context, s *node.Session) error { return c.pqChain.Run(ctx, s) }
	c.beaconControllers = append(c.beaconControllers, node.ControllerFunc(pqchain.Name, run))
	return nil
}

// readPQLogs is for the deposit controller, which runs only with an execution client.
func (c *components) readPQLogs(ctx context.Context) error { return c.pqChain.ReadLogs(ctx) }
