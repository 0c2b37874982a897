package watcher

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// recordSlashings records the status of the validators that a block has slashed. This pauses their
// pool if the pool is set to pause after a slashing. beacon.Controller retires their keys once the
// slashing is finalized.
func (w *Watcher) recordSlashings(ctx context.Context, c *beaconapi.Client, s keystate.Session) error {
	for batch := range slices.Chunk(w.slashed, c.Config.Batch) {
		found, err := validatorsOf(ctx, c, s.View(), batch)
		if err != nil {
			return fmt.Errorf("status of slashed validators: %w", err)
		}
		observed := &fsmpb.ObserveValidators{}
		for _, k := range batch {
			if v, exists := found[validator.PublicKey(k.GetPubkey())]; exists && *v.Validator.Slashed {
				observed.Validators = append(observed.Validators, keystate.Record(s.View(), v, k.GetPubkey()))
			}
		}
		if len(observed.GetValidators()) == 0 { // A reorg has dropped the block.
			continue
		}
		w.log.Error("validators slashed", "keys", len(observed.GetValidators()),
			"first", validator.PublicKey(observed.GetValidators()[0].GetPubkey()).String())
		if err := propose(ctx, s, fsmpb.NewCommand(observed)); err != nil {
			return err
		}
	}
	w.slashed = nil
	return nil
}

// validatorsOf returns the validators of one batch of keys from the head state. It fails if any of
// them is invalid.
func validatorsOf(
	ctx context.Context, c *beaconapi.Client, view *fsm.View, keys []*fsmpb.Key,
) (map[validator.PublicKey]beaconapi.Validator, error) {
	return keystate.Validators(ctx, c, view, beaconapi.StateHead, keystate.Names(keys))
}
