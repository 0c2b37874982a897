package watcher

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// proofID identifies one confirmation that a key's last holder has stopped, by the key and the time
// of the confirmation.
type proofID struct {
	pubkey validator.PublicKey
	wallMs int64
}

// QuarantineEnd estimates when a key that belongs to no pod leaves its quarantine. It returns zero
// if time alone does not end that, or if the end is overdue. The clock is zero if the chain is
// unknown. The result is only for people to read: no decision may depend on it.
func QuarantineEnd(view *fsm.View, k *fsmpb.Key, clock beaconapi.Clock, now time.Time) time.Time {
	needsOperator := k.GetProof() == nil || fsm.IsContradicted(k) || fsm.IsUnplaced(k)
	lacksDeposit := k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING
	if !fsm.IsQuarantinedWithoutPod(k) || needsOperator || lacksDeposit || view.RestoreOpen() {
		return time.Time{}
	}
	leftMs := k.GetFreeAtMs() - min(k.GetFreeAtMs(), view.Meta().GetClusterTimeMs())
	end := now.Add(time.Duration(leftMs) * time.Millisecond) //nolint:gosec // the state machine bounds the wait
	if fsm.WaitsForChain(k) && clock.PerEpoch > 0 {
		// The second epoch without activity is checked once no block can include its votes any
		// more. The check follows the first block of that later epoch.
		epoch := firstEpochAfterProof(view, k, clock) + 1 + inclusionEpochs
		if checked := clock.StartOf(epoch).Add(clock.Slot); checked.After(end) {
			end = checked
		}
	}
	if !end.After(now) {
		return time.Time{}
	}
	return end.UTC().Round(time.Second)
}

// checkQuarantines ends the quarantine of keys that were inactive on the chain for two consecutive
// epochs. Any sign of activity counts against a key. Inactivity counts only in an epoch that passes
// [Watcher.doubtAbout].
func (w *Watcher) checkQuarantines(ctx context.Context, c *beaconapi.Client, s keystate.Session, present uint64) error {
	view := s.View()
	if w.checkedEpoch >= present || present < inclusionEpochs {
		return nil
	}
	var keys []*fsmpb.Key
	for k := range view.QuarantinedWithoutPod() {
		awaitsCheck := fsm.WaitsForChain(k) && !fsm.IsContradicted(k) && !view.RestoreOpen()
		if awaitsCheck && w.firstEpochOfOutsideActivity(view, k) < present {
			keys = append(keys, k)
		}
	}
	if len(keys) > 0 {
		if err := w.checkKeys(ctx, c, s, keys, present); err != nil {
			return fmt.Errorf("activity of keys in quarantine: %w", err)
		}
	}
	w.checkedEpoch = present
	return nil
}

func (w *Watcher) checkKeys(
	ctx context.Context, c *beaconapi.Client, s keystate.Session, keys []*fsmpb.Key, present uint64,
) error {
	view := s.View()
	indexes, err := indexesOf(ctx, c, view, keys)
	if err != nil {
		return err
	}
	// removeActive reports the keys that were active in the epoch, and removes them from the list.
	removeActive := func(epoch uint64, active beaconapi.Bits) error {
		var found findings
		keys = slices.DeleteFunc(keys, func(k *fsmpb.Key) bool {
			index, exists := indexes[k]
			signed := exists && active.Has(index) && w.firstEpochOfOutsideActivity(view, k) <= epoch
			if signed {
				found = append(found, findingOf(k, 0))
			}
			return signed
		})
		return w.reportActivity(ctx, s, epoch, found, nil)
	}
	settled, err := w.chain.votesOf(ctx, c, present-inclusionEpochs)
	if err != nil {
		return err
	}
	if err := removeActive(settled.epoch, settled.active); err != nil {
		return err
	}
	recent, err := w.chain.votesOf(ctx, c, present-1)
	if err != nil {
		return err
	}
	if err := removeActive(recent.epoch, recent.active); err != nil {
		return err
	}
	live, err := c.Live(ctx, recent.epoch, slices.Sorted(maps.Values(indexes)))
	if err != nil {
		return err
	}
	if err := removeActive(recent.epoch, live); err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(k *fsmpb.Key) bool {
		return w.firstEpochOfOutsideActivity(view, k) > settled.epoch
	})
	if len(keys) == 0 {
		return nil
	}
	if err := w.doubtAbout(settled); err != nil {
		return err
	}
	return w.recordInactive(ctx, s, keys, settled.epoch)
}

// recordInactive records that the keys were inactive in an epoch. It ends the quarantine of the
// keys that were also inactive in the previous epoch.
func (w *Watcher) recordInactive(ctx context.Context, s keystate.Session, keys []*fsmpb.Key, epoch uint64) error {
	quiet := make(map[proofID]uint64, len(keys))
	var cleared findings
	for _, k := range keys {
		proof := proofID{validator.PublicKey(k.GetPubkey()), k.GetProvenWallMs()}
		quiet[proof] = epoch
		if last, known := w.lastInactiveEpoch[proof]; known && last+1 == epoch {
			cleared = append(cleared, findingOf(k, 0))
		}
	}
	if err := w.reportActivity(ctx, s, epoch, nil, cleared); err != nil {
		return err
	}
	w.lastInactiveEpoch = quiet
	return nil
}

// indexesOf returns the validator index of each key that has a validator. If the replicated state
// has no index for a key, indexesOf asks the beacon node, because the replicated state can be an
// epoch behind.
func indexesOf(
	ctx context.Context, c *beaconapi.Client, view *fsm.View, keys []*fsmpb.Key,
) (map[*fsmpb.Key]uint64, error) {
	indexes := make(map[*fsmpb.Key]uint64, len(keys))
	var unknown []*fsmpb.Key
	for _, k := range keys {
		if hasValidator(k) {
			indexes[k] = k.GetValidatorIndex()
		} else {
			unknown = append(unknown, k)
		}
	}
	for batch := range slices.Chunk(unknown, c.Config.Batch) {
		found, err := validatorsOf(ctx, c, view, batch)
		if err != nil {
			return nil, err
		}
		for _, k := range batch {
			if v, exists := found[validator.PublicKey(k.GetPubkey())]; exists {
				indexes[k] = uint64(*v.Index)
			}
		}
	}
	return indexes, nil
}
