package deposits

import (
	"context"
	"iter"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// With Config.Off, an idle cluster reads the chain rarely, because providers charge for every call.
// These intervals keep five nodes below 20,000 calls a day.
//
// A cluster that makes deposits reads every block (rest.go). Otherwise it would miss blocks that a
// reorg removes. It must see them, because a third-party deposit in such a block can be included
// again (see checkKey).
const (
	idleIterationInterval = 3 * time.Minute
	idleIndexInterval     = 15 * time.Minute
	// maxIdleRetry limits the backoff while an idle cluster cannot read the chain.
	maxIdleRetry = time.Minute
)

// waitWhileIdle extends the pause after an iteration, for as long as the cluster is idle. The
// parameter before is the state with which that iteration began.
func (c *Controller) waitWhileIdle(ctx context.Context, s Session, before *fsm.View) {
	if !c.cfg.Configured() || !c.isIdle(before) {
		return
	}
	pause := idleIterationInterval
	if c.caughtUp && c.failures == 0 {
		c.idleRetry.Reset()
	} else {
		pause = c.idleRetry.NextBackOff()
	}
	ctx, cancel := context.WithTimeout(ctx, pause-c.cfg.Poll)
	defer cancel()
	for ctx.Err() == nil {
		view := s.View()
		// The deposit status says whether the account is stopped, and whether requests wait.
		statusOutdated := c.account(view) != c.account(before) || hasRequests(view) != hasRequests(before)
		if statusOutdated || !c.isIdle(view) {
			return
		}
		c.waitForWork(ctx, s, view, nil)
	}
}

// noteCaughtUp sets Controller.caughtUp. It must be the last step of an iteration.
func (it *depositIteration) noteCaughtUp(context.Context) error {
	it.caughtUp = it.indexed && it.chain.headAge < stalledAfter
	return nil
}

// isIdle reports whether the next iteration has no work to do.
func (c *Controller) isIdle(view *fsm.View) bool {
	if hasWorkOnChain(view) || view.RestoreOpen() || c.isSearching(view) {
		return false
	}
	// A public network finalizes blocks less often than an idle cluster reads the chain, so the
	// long pause delays little. A custom network can finalize a block at any time.
	return isPublic(c.cfg.Network) || !awaitsFinalBlock(view)
}

// isSearching reports whether one of the searches that take several iterations is unfinished.
func (c *Controller) isSearching(view *fsm.View) bool {
	if view.Secret(fsm.SecretSeed) == nil {
		return false
	}
	return !c.isSeedSearched(view, nil) || len(c.startRanges) > 0 || !c.thirdParty.scannedAll || needsOfferSearch(view)
}

// awaitsFinalBlock reports whether a key waits for another party's deposit, or a stake change for
// its result.
func awaitsFinalBlock(view *fsm.View) bool {
	withoutDeposit := view.KeysWithDepositCheck(fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING)
	return hasAny(withoutDeposit) || hasAny(view.AwaitedKeys()) || hasAny(view.AwaitedStakeChanges())
}

func hasAny[T any](items iter.Seq[T]) bool {
	for range items {
		return true
	}
	return false
}
