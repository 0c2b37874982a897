package deposits

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// stopAtUnknownFork stops the funding account once for each fork that the chain runs and this
// version does not know.
func (it *depositIteration) stopAtUnknownFork(ctx context.Context) error {
	view := it.session.View()
	for _, fork := range it.unconfirmedForks(view) {
		address := it.cfg.Funding.Address()
		_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.StopAccount{
			ChainId: it.cfg.Network.ChainID, Account: address[:], UnknownFork: fork,
		}))
		if err != nil {
			return fmt.Errorf("stop deposits at the fork %s: %w", fork, err)
		}
		it.log.Error("deposits stopped: operator must resume", "fork", fork)
	}
	return nil
}

// unconfirmedForks returns the unknown forks that have not stopped the account yet.
func (c *Controller) unconfirmedForks(view *fsm.View) (forks []string) {
	account := c.account(view)
	if c.cfg.CheckForks == nil || account == nil {
		return nil
	}
	for _, fork := range c.cfg.CheckForks().Unknown {
		if !fsm.HasStoppedAtFork(account, fork) {
			forks = append(forks, fork)
		}
	}
	return forks
}

// checkForks returns a reason to wait while the chain may run an unknown fork that has not been
// reported to an operator. On a custom network, deposits need no beacon node, so they do not wait
// for a beacon node that is down.
func (it *depositIteration) checkForks(view *fsm.View) *waiting.Reason {
	if it.cfg.CheckForks == nil {
		return nil
	}
	if forks := it.unconfirmedForks(view); len(forks) > 0 {
		return waiting.For(waiting.UnknownFork, "the chain runs the fork %s, which may change what a deposit does: "+
			"upgrade all nodes, and remove --max-feature-level", forks[0])
	}
	check := it.cfg.CheckForks()
	if !check.Asked || (!check.Answered && isPublic(it.cfg.Network)) {
		return waiting.For(waiting.BeaconUnreachable,
			"no beacon node has reported the chain's forks yet: check --beacon-api")
	}
	return nil
}
