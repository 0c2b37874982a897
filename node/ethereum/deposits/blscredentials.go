package deposits

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// laterForkMemory is how long a scheduled fork is remembered. The answer that no fork is scheduled
// is never remembered, because that answer allows a payment.
const laterForkMemory = time.Minute

// laterFork is a beacon node's latest answer to which fork is scheduled after the Gloas fork.
type laterFork struct {
	name   string
	readAt time.Time
}

// checkCredentials holds back a deposit with BLS credentials once any fork after Gloas is
// scheduled. The Heze fork burns such deposits (EIP-8365), and Izar locks the stake of those that
// came earlier. So it is unsafe however far away the fork is, and whether this version knows it.
func (it *depositIteration) checkCredentials(ctx context.Context, view *fsm.View, k *fsmpb.Key) *waiting.Reason {
	hasBLS := it.cfg.Withdrawal.Kind == BLS && view.TermsOf(k) == nil
	if !hasBLS || it.cfg.ForkAfterGloas == nil {
		return nil
	}
	if !it.forksRead {
		it.forksRead = true
		it.forkWait = it.checkLaterForks(ctx)
	}
	return it.forkWait
}

func (it *depositIteration) checkLaterForks(ctx context.Context) *waiting.Reason {
	if it.laterFork.name == "" || it.cfg.Now().Sub(it.laterFork.readAt) >= laterForkMemory {
		name, err := it.cfg.ForkAfterGloas(ctx)
		if err != nil {
			return waiting.For(waiting.BeaconUnreachable,
				"cannot check whether a fork burns deposits with BLS credentials: %v", err)
		}
		it.laterFork = laterFork{name, it.cfg.Now()}
	}
	if it.laterFork.name == "" {
		return nil
	}
	return waiting.For(waiting.BLSCredentials, "the fork %s is scheduled, and can burn a deposit with BLS "+
		"withdrawal credentials (0x00): "+
		"replace --bls-withdrawal with --withdrawal-address on all servers", it.laterFork.name)
}
