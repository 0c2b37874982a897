package watcher

import (
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// depositsPerEpoch limits the average number of queued deposits that are read per epoch, to about 7
// MB. A longer queue is read less often.
const depositsPerEpoch = 16_384

// Queue sums up the keys that have no validator yet, because their deposit waits in the beacon
// chain's queue. It is zero if there are none.
type Queue struct {
	// Length counts the deposits of all parties.
	Length int                  `json:"length"`
	Pools  map[string]PoolQueue `json:"pools"`
}

// PoolQueue counts the queued keys of one pool. Last is when the last of them is expected to leave
// the queue.
type PoolQueue struct {
	Keys int       `json:"keys"`
	Last time.Time `json:"last,omitzero"`
}

// QueuePlace is where a key's first deposit stands in the queue.
type QueuePlace struct {
	// Place begins at 1.
	Place, Length int
	// Expected is when the validator will be created, provided that the chain finalizes. It is zero
	// if the beacon node does not report the queue's limits per epoch.
	Expected time.Time
}

// queuePositions is the result of one reading of the queue.
type queuePositions struct {
	byKey  map[validator.PublicKey]QueuePlace
	length int
	// nextEpoch is when the queue is read again.
	nextEpoch uint64
}

// Queued returns the place of a key in the queue of deposits. Only the leader knows it.
func (w *Watcher) Queued(pubkey []byte) (place QueuePlace, queued bool) {
	places := w.queuePositions.Load()
	if places == nil {
		return place, false
	}
	place, queued = places.byKey[validator.PublicKey(pubkey)]
	place.Length = places.length
	return place, queued
}

// readQueue updates q and the places of the keys. It sends no request unless a paid key lacks its
// validator.
func (w *Watcher) readQueue(
	ctx context.Context, c *beaconapi.Client, view *fsm.View, predictor *queuePredictor, q *Queue,
) error {
	awaited := make(map[validator.PublicKey]string)
	for k := range view.Keys(nil) {
		if keystate.MayChange(k) && !hasValidator(k) && k.GetRetiredReason() == "" {
			awaited[validator.PublicKey(k.GetPubkey())] = view.PoolOf(k)
		}
	}
	places := w.queuePositions.Load()
	if len(awaited) == 0 {
		places = &queuePositions{}
	} else if places == nil || places.nextEpoch <= predictor.present {
		var err error
		places, err = readQueuePositions(ctx, c, awaited, predictor)
		if err != nil {
			return err
		}
	}
	w.queuePositions.Store(places)
	*q = places.sum(awaited)
	return nil
}

// sum counts the keys that still wait. The argument has the pool of each such key.
func (p *queuePositions) sum(awaited map[validator.PublicKey]string) Queue {
	pools := make(map[string]PoolQueue)
	for key, place := range p.byKey {
		name, waits := awaited[key]
		pool, listed := pools[name]
		full := !listed && len(pools) == maxPods
		if !waits || full {
			continue
		}
		pool.Keys++
		if place.Expected.After(pool.Last) {
			pool.Last = place.Expected
		}
		pools[name] = pool
	}
	if len(pools) == 0 {
		return Queue{}
	}
	return Queue{p.length, pools}
}

func readQueuePositions(
	ctx context.Context, c *beaconapi.Client, awaited map[validator.PublicKey]string, predictor *queuePredictor,
) (*queuePositions, error) {
	type entry struct {
		beaconapi.DepositEntry

		Slot beaconapi.Number `json:"slot"`
	}
	places := &queuePositions{byKey: make(map[validator.PublicKey]QueuePlace)}
	_, err := beaconapi.ReadList(ctx, c, "/eth/v1/beacon/states/head/pending_deposits", func(e entry) error {
		deposit, err := e.Data()
		if err != nil {
			return err
		}
		places.length++
		expected := predictor.add(deposit.AmountGwei, uint64(e.Slot))
		_, ours := awaited[deposit.PublicKey]
		_, repeated := places.byKey[deposit.PublicKey]
		if ours && !repeated {
			places.byKey[deposit.PublicKey] = QueuePlace{Place: places.length, Expected: expected}
		}
		return nil
	})
	if errors.Is(err, errors.ErrUnsupported) { // A chain before Electra has no such queue.
		return &queuePositions{}, nil
	}
	places.nextEpoch = predictor.present + 1 + uint64(max(0, places.length/depositsPerEpoch))
	return places, err
}

// queuePredictor predicts process_pending_deposits of the consensus specifications. It assumes the
// highest churn that the chain allows, because the Beacon API does not report the total stake.
type queuePredictor struct {
	clock   beaconapi.Clock
	present uint64
	// An epoch takes at most maxCount deposits, and adds churn gwei to the budget.
	churn, maxCount uint64
	// The last deposit is processed at the start of epoch. That epoch has then taken count
	// deposits, and has budget gwei left.
	epoch, count, budget uint64
}

func newQueuePredictor(schedule *beaconapi.Schedule, clock beaconapi.Clock, present uint64) *queuePredictor {
	p := &queuePredictor{
		clock: clock, present: present, maxCount: schedule.Value("MAX_PENDING_DEPOSITS_PER_EPOCH", present),
		churn: schedule.Value("MAX_PER_EPOCH_ACTIVATION_EXIT_CHURN_LIMIT", present),
	}
	// Schedule.Value does not fit here: without the suffix _GLOAS, the name belongs to an older
	// constant that counts validators instead of gwei.
	gloasChurn := schedule.Constants["MAX_PER_EPOCH_ACTIVATION_CHURN_LIMIT_GLOAS"]
	if gloasChurn > 0 && schedule.HasBegun(beaconapi.Gloas, present) {
		p.churn = gloasChurn
	}
	p.begin(present + 1)
	return p
}

func (p *queuePredictor) begin(epoch uint64) {
	p.epoch = epoch
	p.count = 0
	p.budget = p.churn
}

// add returns when the next deposit of the queue is processed. The deposit was made in the given
// slot.
func (p *queuePredictor) add(gwei, slot uint64) time.Time {
	if p.churn == 0 || p.maxCount == 0 {
		return time.Time{}
	}
	const epochsToFinality = 2
	checkpoint := (slot + p.clock.PerEpoch - 1) / p.clock.PerEpoch
	if final := checkpoint + epochsToFinality; final > p.epoch {
		p.begin(final)
	}
	if p.count == p.maxCount {
		p.begin(p.epoch + 1)
	}
	if gwei > p.budget { // The budget accumulates while a deposit waits for it.
		epochs := (gwei - p.budget + p.churn - 1) / p.churn
		p.epoch += epochs
		p.budget += epochs * p.churn
		p.count = 0
	}
	p.budget -= gwei
	p.count++
	return p.clock.StartOf(p.epoch).UTC()
}
