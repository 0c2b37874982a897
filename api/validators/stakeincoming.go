package validators

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// beaconTimeout limits a request to the beacon node whose failure is only a warning. Clients give
// up after 10 seconds.
const beaconTimeout = 6 * time.Second

// addIncoming sets the stake that validators will get from the chain's queues and from the
// cluster's own unfinished changes.
func (s *Service) addIncoming(c *httpserver.Call, facts []conditions.Facts) {
	if len(facts) == 0 {
		return
	}
	keys := make([]*fsmpb.Key, len(facts))
	for i, f := range facts {
		keys[i] = f.Key
	}
	ctx, cancel := context.WithTimeout(c.Context(), beaconTimeout)
	defer cancel()
	queued, err := s.readIncoming(ctx, keys)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the beacon node did not answer within %s", beaconTimeout)
	}
	own := changesByReceiver(c.Node().View())
	for i, f := range facts {
		pubkey := f.Key.GetPubkey()
		facts[i].IncomingGwei = incomingGwei(f.View, own[string(pubkey)],
			queued[validator.PublicKey(pubkey)], queuedFirstDeposit(f))
		if err != nil {
			facts[i].IncomingUnknown = err.Error()
		}
	}
}

func (s *Service) readIncoming(
	ctx context.Context, keys []*fsmpb.Key,
) (all map[validator.PublicKey]beacon.Incoming, err error) {
	if s.cfg.IncomingOf != nil {
		return s.cfg.IncomingOf(ctx, keys)
	}
	all = make(map[validator.PublicKey]beacon.Incoming)
	for _, k := range keys {
		if s.cfg.Incoming == nil || err != nil {
			break
		}
		pubkey := validator.PublicKey(k.GetPubkey())
		all[pubkey], err = s.cfg.Incoming(ctx, pubkey)
	}
	return all, err
}

func changesByReceiver(view *fsm.View) map[string][]*fsmpb.StakeOperation {
	byReceiver := make(map[string][]*fsmpb.StakeOperation)
	for _, changes := range []iter.Seq[*fsmpb.StakeChange]{view.OpenStakeChanges(), view.AwaitedStakeChanges()} {
		for change := range changes {
			receiver := string(stake.Receiver(change.GetOperation()))
			byReceiver[receiver] = append(byReceiver[receiver], change.GetOperation())
		}
	}
	return byReceiver
}

// queuedFirstDeposit returns the amount of a key's first deposit while that deposit waits in the
// chain's queue, and otherwise 0. The amount already counts as the key's balance, so it must not
// count as incoming too.
func queuedFirstDeposit(f conditions.Facts) uint64 {
	if f.Status != stake.StatusQueued {
		return 0
	}
	return f.View.Deposit(f.Key.GetPubkey()).GetAmountGwei()
}

// incomingGwei adds up the stake that a validator will receive. It counts a top-up twice while the
// top-up is in a block that is not finalized, because entries of the chain's queue do not identify
// their transactions.
func incomingGwei(view *fsm.View, own []*fsmpb.StakeOperation, queued beacon.Incoming, firstDeposit uint64) uint64 {
	sum := queued.DepositsGwei - min(queued.DepositsGwei, firstDeposit)
	sources := make(map[validator.PublicKey]uint64)
	for _, op := range own {
		if op.GetKind() == fsmpb.StakeOperation_KIND_TOP_UP {
			sum += op.GetAmountGwei()
		} else {
			sources[validator.PublicKey(op.GetPubkey())] = view.Key(op.GetPubkey()).GetEffectiveBalanceGwei()
		}
	}
	maps.Copy(sources, queued.Sources)
	for _, gwei := range sources {
		sum += gwei
	}
	return sum
}
