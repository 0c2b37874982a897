package server

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// addGenesis adds what follows and records the genesis time of a custom network. It must run before the node is opened.
func (o *options) addGenesis(c *components) error {
	if o.beaconAPI == "" || o.deposits.network != networkCustom {
		return nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return err
	}
	cfg.Timeout = networkTimeout
	if chain, err := o.deposits.beaconChain(); err == nil && chain != nil { // Invalid flags are reported where they are used.
		cfg.Network.GenesisValidatorsRoot = chain.GenesisValidatorsRoot
	}
	c.genesis, err = beacon.NewGenesis(cfg)
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	c.beaconControllers = append(c.beaconControllers, node.ControllerFunc("genesis", func(ctx context.Context, s *node.Session) error {
		return c.genesis.Record(ctx, s)
	}))
	return nil
}

func (c *components) checkChain(view *fsm.View) error {
	if c.genesis == nil {
		return nil
	}
	return c.genesis.CheckChain(view)
}
