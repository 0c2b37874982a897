package deposits

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// stopAtUnknownFork stops the funding account once for each fork that the chain runs and this version does not know.
func (p *pass) stopAtUnknownFork(ctx context.Context) error {
	view := p.session.View()
	if view.Meta().GetFeatureLevel() < fsm.RevocationLevel {
		return nil // checkForks holds the deposits back instead.
	}
	for _, fork := range p.unconfirmedForks(view) {
		address := p.cfg.Funding.Address()
		_, err := p.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.StopAccount{
			ChainId: p.cfg.Network.ChainID, Account: address[:], UnknownFork: fork,
		}))
		if err != nil {
			return fmt.Errorf("stop deposits at the fork %s: %w", fork, err)
		}
		p.log.Error("deposits stopped: operator must resume", "fork", fork)
	}
	return nil
}

// unconfirmedForks returns the unknown forks that have not stopped the account yet.
func (p *pass) unconfirmedForks(view *fsm.View) (forks []string) {
	account := p.account(view)
	if p.cfg.CheckForks == nil || account == nil {
		return nil
	}
	for _, fork := range p.cfg.CheckForks().Unknown {
		if !fsm.HasStoppedAtFork(account, fork) {
			forks = append(forks, fork)
		}
	}
	return forks
}

// checkForks returns a reason to wait while an unknown fork may run that no operator has heard of. A custom network does not
// wait for a beacon node that is down, because its deposits need none.
func (p *pass) checkForks(view *fsm.View) *waiting.Reason {
	if p.cfg.CheckForks == nil {
		return nil
	}
	if forks := p.unconfirmedForks(view); len(forks) > 0 {
		return waiting.For(waiting.UnknownFork, "the chain runs the fork %s, which may change what a deposit does: "+
			"upgrade all nodes, and remove --max-feature-level", forks[0])
	}
	check := p.cfg.CheckForks()
	if !check.Asked || (!check.Answered && isPublic(p.cfg.Network)) {
		return waiting.For(waiting.BeaconUnreachable, "no beacon node has said yet which forks the chain runs: check --beacon-api")
	}
	return nil
}
