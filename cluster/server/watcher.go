package server

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	execution "github.com/keysteward/keysteward/node/ethereum/chain"
)

// addWatcher adds the controller that follows the validators' duties on the beacon chain. It adds none without a beacon
// node, or if the genesis time of the chain is unknown.
func (o *options) addWatcher(c *components, chain *validators.Chain) error {
	if chain == nil {
		return nil
	}
	slot := time.Duration(chain.SecondsPerSlot) * time.Second
	c.overview.Genesis = chain.GenesisTime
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
		cfg.Transactions = func(ctx context.Context, blockHash [32]byte) ([]beacon.Transaction, error) {
			found, err := execution.Transactions(ctx, o.deposits.clients, o.deposits.rpc, blockHash)
			list := make([]beacon.Transaction, len(found))
			for i, tx := range found {
				list[i] = beacon.Transaction(tx)
			}
			return list, err
		}
	}
	c.watcher, err = beacon.NewWatcher(cfg, chain.GenesisTime, slot, uint64(chain.SlotsPerEpoch)) //nolint:gosec // positive
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	c.beaconControllers = append(c.beaconControllers, node.ControllerFunc("watcher", func(ctx context.Context, s *node.Session) error {
		c.watcher.SendResultsTo(c.signer.Shares().RecordChain)
		from, to := s.WithoutLeader()
		return c.watcher.Run(ctx, s, c.overview.Reports.Chain(), beacon.Span{From: from, To: to})
	}))
	return nil
}

// checkForks finds nothing to wait for if there is no watcher.
func (c *components) checkForks() beacon.ForkCheck {
	if c.watcher == nil {
		return beacon.ForkCheck{Asked: true, Answered: true}
	}
	return c.watcher.CheckForks(time.Now())
}
