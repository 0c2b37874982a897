package pqchain

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// statePeriod is the time between two readings of the finalized state while there are requests,
	// and no logs say when one has arrived or was replaced.
	statePeriod = 6 * time.Hour
	// After a failed reading, the pause grows from one to maxStatePauses times
	// beaconapi.Config.Every.
	maxStatePauses = 8
	// maxValidatorIndex limits the memory that a faulty beacon node can claim.
	maxValidatorIndex = 1 << 28
)

// finality is what the beacon node last said about Heze.
type finality struct {
	readAt       time.Time
	hezeHasBegun bool
	izarHasBegun bool
	// hasRegistrations is true if the finalized checkpoint is of Heze, until Izar removes the list.
	// The following fields are set only then.
	hasRegistrations bool
	epoch            uint64
	hezeSeconds      uint64
	perBlock         int
}

// finalState is what is kept of a finalized beacon state.
type finalState struct {
	beaconapi.HezeState

	// epoch was the finalized one when the reading began, at the time readAt.
	epoch  uint64
	readAt time.Time
	// latestBlock has the hash LatestBlockHash. It is nil until the execution client was asked.
	latestBlock *chain.Block
	// registered has the indexes of all validators with a registration. entries has the
	// registrations of those that mattered to the cluster.
	registered beaconapi.Bits
	entries    map[uint64]beaconapi.PQRegistration
	keys       []registeredKey
}

type registeredKey struct {
	key   leanxmss.PublicKey
	index uint32
}

// lacks reports whether the validator has a registration that was not kept.
func (s *finalState) lacks(index uint64) bool {
	_, isKept := s.entries[index]
	return !isKept && s.registered.Has(index)
}

// readFinality asks the beacon node once in an epoch, and whenever somebody needs its answer.
func (r *reader) readFinality(ctx context.Context, d demand) error {
	if r.nodes == nil || (d < forUsers && time.Since(r.finality.readAt) < r.nodes.Config.Every) {
		return nil
	}
	clear(r.seen)
	f, err := beaconapi.AskSynced(ctx, r.nodes, func(c *beaconapi.Client, head uint64) (finality, error) {
		f, _, err := r.finalityOf(ctx, c, head)
		return f, err
	})
	if err != nil {
		r.finality.readAt = time.Time{}
		return err
	}
	r.finality = f
	return nil
}

func (r *reader) finalityOf(
	ctx context.Context, c *beaconapi.Client, head uint64,
) (f finality, rules *beaconapi.Schedule, err error) {
	f.readAt = time.Now()
	rules, err = c.Schedule(ctx)
	if err != nil {
		return f, nil, err
	}
	perEpoch := rules.Constants["SLOTS_PER_EPOCH"]
	if perEpoch == 0 {
		return f, nil, fmt.Errorf("the specification of beacon node %s lacks the length of epochs", c.Origin)
	}
	f.hezeHasBegun = rules.HasBegun(beaconapi.Heze, head/perEpoch)
	f.izarHasBegun = rules.HasBegun(beaconapi.Izar, head/perEpoch)
	if f.hezeHasBegun {
		_, finalized, err := c.Checkpoints(ctx)
		if err != nil {
			return f, nil, err
		}
		f.epoch = uint64(finalized)
	}
	if read := r.session.View().PQChain().GetStateSlot(); f.epoch < read/perEpoch {
		return f, nil, errBehind(c, read)
	}
	f.hasRegistrations = f.hezeHasBegun && rules.HasBegun(beaconapi.Heze, f.epoch) && !f.izarHasBegun
	if !f.hasRegistrations {
		return f, rules, nil
	}
	clock, err := c.Clock(ctx)
	if err != nil {
		return f, nil, err
	}
	f.hezeSeconds = uint64(clock.StartOf(rules.Constants["HEZE_FORK_EPOCH"]).Unix()) //nolint:gosec // after 1970
	limit := cmp.Or(rules.Constants["MAX_VALIDATOR_PQ_REGISTRATION_REQUESTS_PER_PAYLOAD"], maxPerBlock)
	f.perBlock = int(min(limit, maxPerBlock))
	return f, rules, nil
}

func errBehind(c *beaconapi.Client, slot uint64) error {
	return fmt.Errorf("%w: %s has not finalized slot %d of Heze, which was read already",
		beaconapi.ErrSyncing, c.Origin, slot)
}

// updateState reads the finalized state if there is a reason, and reports whether it has.
func (r *reader) updateState(ctx context.Context, d demand, found findings) (isNew bool, err error) {
	if !r.finality.hasRegistrations || !r.needsState(d, found) {
		return false, nil
	}
	if d < forUsers && time.Now().Before(r.stateRetryAt) {
		return false, r.stateErr
	}
	state, err := beaconapi.AskSynced(ctx, r.nodes, func(c *beaconapi.Client, head uint64) (*finalState, error) {
		return r.readState(ctx, c, head)
	})
	if err != nil {
		every := r.nodes.Config.Every
		r.stateFailures++
		r.stateErr = err
		r.stateRetryAt = time.Now().Add(sleep.PauseAfter(r.stateFailures, every, maxStatePauses*every))
		return false, err
	}
	r.state, r.stateFailures, r.stateErr, r.stateRetryAt = state, 0, nil, time.Time{}
	clear(r.seen)
	return true, nil
}

// needsState allows about one reading in an epoch, unless an operator needs more validators.
func (r *reader) needsState(d demand, found findings) bool {
	hasLogs := r.execution != nil && r.execution.counted != nil
	switch {
	case found.lacksRegistration && (d == forOperator || time.Since(r.state.readAt) >= r.nodes.Config.Every):
		return true
	case r.state != nil && r.finality.epoch <= r.state.epoch:
		return false
	case d == forOperator, d == forUsers && (r.state == nil || !hasLogs):
		return true
	case hasLogs:
		return found.awaitsState
	}
	view := r.session.View()
	return time.Since(time.UnixMilli(view.PQChain().GetStateWallMs())) >= statePeriod && hasRequests(view)
}

func hasRequests(view *fsm.View) bool {
	for range view.PQValidators() {
		return true
	}
	return false
}

// readState reads the state a second time if it names a foreign target that no log has named,
// because the target's registration may have gone by already.
func (r *reader) readState(ctx context.Context, c *beaconapi.Client, head uint64) (*finalState, error) {
	f, rules, err := r.finalityOf(ctx, c, head)
	if err != nil {
		return nil, err
	}
	if !f.hasRegistrations {
		return nil, fmt.Errorf("the finalized state of beacon node %s is not of Heze", c.Origin)
	}
	wanted := r.knownIndexes()
	for isRepeat := false; ; isRepeat = true {
		state := &finalState{epoch: f.epoch, readAt: time.Now(), entries: make(map[uint64]beaconapi.PQRegistration)}
		state.HezeState, err = c.ReadFinalizedRegistrations(ctx, rules, func(e beaconapi.PQRegistration) error {
			return state.add(e, wanted[e.Index])
		})
		if err != nil {
			return nil, err
		}
		if read := r.session.View().PQChain().GetStateSlot(); state.Slot < read {
			return nil, errBehind(c, read)
		}
		var targets []uint64
		isComplete := true
		for _, e := range state.entries {
			if e.Target != e.Index {
				targets = append(targets, e.Target)
				wanted[e.Target] = true
				isComplete = isComplete && !state.lacks(e.Target)
			}
		}
		if isComplete || isRepeat {
			return state, r.learnNames(ctx, c, targets)
		}
	}
}

func (s *finalState) add(e beaconapi.PQRegistration, isWanted bool) error {
	if e.Index >= maxValidatorIndex || s.registered.Has(e.Index) {
		return fmt.Errorf("the state has an impossible or a second registration of validator %d", e.Index)
	}
	s.registered.Set(e.Index)
	if e.Target == e.Index {
		s.keys = append(s.keys, registeredKey{leanxmss.PublicKey(e.Data[:]), uint32(e.Index)})
	}
	if isWanted {
		s.entries[e.Index] = e
	}
	return nil
}
