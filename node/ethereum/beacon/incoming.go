package beacon

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const pathDeposits = "/eth/v1/beacon/states/head/pending_deposits"

// Incoming is the stake that waits for a validator in the queues of the beacon chain.
type Incoming struct {
	// DepositsGwei is the sum of the queued deposits. It includes the initial deposit if the key
	// has no validator yet.
	DepositsGwei uint64
	// Sources has the effective balance of each validator whose consolidation into this one is
	// pending.
	Sources map[validator.PublicKey]uint64
}

// IncomingOf reads the queues of deposits and consolidations once for all keys. On mainnet that can
// take seconds. If it fails, it still returns what it has found, so that a timeout on one queue
// does not hide the other queue's entries.
func (e *Exits) IncomingOf(ctx context.Context, keys []*fsmpb.Key) (map[validator.PublicKey]Incoming, error) {
	return beaconapi.AskSynced(ctx, e.nodes,
		func(c *beaconapi.Client, _ uint64) (map[validator.PublicKey]Incoming, error) {
			var deposits map[validator.PublicKey]uint64
			var depositsErr error
			var reading sync.WaitGroup
			reading.Go(func() { deposits, depositsErr = e.sumDeposits(ctx, c, keys) })
			all := make(map[validator.PublicKey]Incoming)
			err := e.addSources(ctx, c, keys, all)
			reading.Wait()
			for pubkey, gwei := range deposits {
				all[pubkey] = Incoming{DepositsGwei: gwei, Sources: all[pubkey].Sources}
			}
			return all, cmp.Or(depositsErr, err)
		})
}

func (e *Exits) sumDeposits(
	ctx context.Context, c *beaconapi.Client, keys []*fsmpb.Key,
) (map[validator.PublicKey]uint64, error) {
	sums := make(map[validator.PublicKey]uint64, len(keys))
	if keystate.IsAfterIzar(e.view()) { // The fork has refunded the queue.
		return sums, nil
	}
	for _, k := range keys {
		sums[validator.PublicKey(k.GetPubkey())] = 0
	}
	_, err := beaconapi.ReadList(ctx, c, pathDeposits, func(entry beaconapi.DepositEntry) error {
		deposit, err := entry.Data()
		if _, wanted := sums[deposit.PublicKey]; wanted {
			sums[deposit.PublicKey] += deposit.AmountGwei
		}
		return err
	})
	return sums, err
}

// addSources adds the source validators of pending consolidations to all. It leaves out slashed
// validators, because the chain drops their consolidations.
func (e *Exits) addSources(
	ctx context.Context, c *beaconapi.Client, keys []*fsmpb.Key, all map[validator.PublicKey]Incoming,
) error {
	byIndex, err := e.keysByIndex(ctx, c, keys)
	if err != nil || len(byIndex) == 0 {
		return err
	}
	var indexes []string
	targets := make(map[beaconapi.Number]validator.PublicKey)
	_, err = beaconapi.ReadList(ctx, c, pathConsolidations, func(p pendingConsolidation) error {
		if target, wanted := byIndex[uint64(p.Target)]; wanted {
			indexes = append(indexes, strconv.FormatUint(uint64(p.Source), 10))
			targets[p.Source] = target
			all[target] = Incoming{Sources: make(map[validator.PublicKey]uint64)}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(indexes, c.Config.Batch) {
		answer, err := c.Validators(ctx, beaconapi.StateHead, batch)
		if err != nil {
			return err
		}
		for _, raw := range answer.Data {
			source, v, err := beaconapi.ParseValidator(raw)
			if err != nil {
				return err
			}
			if target, queued := targets[*v.Index]; queued && !*v.Validator.Slashed {
				all[target].Sources[source] = uint64(*v.Validator.EffectiveBalance)
			}
		}
	}
	return nil
}

// keysByIndex asks the beacon node only about the keys whose validator index the cluster has not
// recorded yet.
func (e *Exits) keysByIndex(
	ctx context.Context,
	c *beaconapi.Client,
	keys []*fsmpb.Key,
) (map[uint64]validator.PublicKey, error) {
	byIndex := make(map[uint64]validator.PublicKey, len(keys))
	var unknown []validator.PublicKey
	for _, k := range keys {
		if k.GetValidatorStatus() == "" {
			unknown = append(unknown, validator.PublicKey(k.GetPubkey()))
		} else {
			byIndex[k.GetValidatorIndex()] = validator.PublicKey(k.GetPubkey())
		}
	}
	found := make(map[validator.PublicKey]*Validator)
	for batch := range slices.Chunk(unknown, c.Config.Batch) {
		if err := e.addValidators(ctx, c, batch, found); err != nil {
			return nil, err
		}
	}
	for pubkey, v := range found {
		byIndex[v.Index] = pubkey
	}
	return byIndex, nil
}
