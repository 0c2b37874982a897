package watcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var (
	// ErrRunning means that validators may still run elsewhere.
	ErrRunning = errors.New("validators of the lost cluster may still run")
	// ErrActive means that the chain shows restored keys signing after the restore, so they still
	// run elsewhere, for example in the cluster that made the backup. It wraps [ErrRunning].
	ErrActive = fmt.Errorf("%w", ErrRunning)
)

const (
	// restoreSlots delays the check for validator activity after a restore. Attestations are
	// included in later blocks, so an epoch is checked only once this many slots of the next epoch
	// have been read. The delay is short, because waiting for all late attestations would make the
	// restored cluster miss another epoch of duties.
	restoreSlots = 2
	// maxNamed is how many keys an error lists.
	maxNamed = 5
)

// restoreEvidence says which validators were active in an epoch that began after a restore.
type restoreEvidence struct {
	epoch  uint64
	active beaconapi.Bits
	// doubt is nil if a validator's absence from active proves that it was not running. Otherwise
	// it says why that is uncertain, for example because the beacon node did not serve all blocks
	// of the epoch.
	doubt error
}

// firstAfterRestore returns the first epoch that began after the last restore.
func (w *Watcher) firstAfterRestore(view *fsm.View) uint64 {
	return w.clock.EpochAt(time.UnixMilli(view.Meta().GetRestore().GetWallMs()-1)) + 1
}

// checkRestore records which validators were active in the last full epoch, for use by
// [Watcher.CheckRestored]. It does so once per epoch while a restore awaits the operator's
// confirmation.
func (w *Watcher) checkRestore(ctx context.Context, c *beaconapi.Client, view *fsm.View) error {
	if !view.RestoreOpen() {
		w.sinceRestore.Store(nil)
		return nil
	}
	slots := w.chain.tip().Slot + 1
	if slots < (w.firstAfterRestore(view)+1)*w.clock.PerEpoch+restoreSlots {
		return nil
	}
	epoch := (slots-restoreSlots)/w.clock.PerEpoch - 1
	if last := w.sinceRestore.Load(); last != nil && last.epoch == epoch && last.doubt == nil {
		return nil
	}
	v, err := w.chain.votesOf(ctx, c, epoch)
	if err != nil {
		return err
	}
	evidence := &restoreEvidence{epoch: epoch, active: v.active, doubt: w.doubtAbout(v)}
	if evidence.doubt == nil {
		var indexes []uint64
		for _, k := range unusedKeys(view) {
			if hasValidator(k) {
				indexes = append(indexes, k.GetValidatorIndex())
			}
		}
		live, err := c.Live(ctx, epoch, indexes)
		if err != nil {
			return err
		}
		evidence.active.Merge(live)
	}
	w.sinceRestore.Store(evidence)
	return nil
}

// CheckRestored guards against double signing after a restore, by checking that the original
// cluster has stopped signing. It examines the keys that this cluster would sign with or assign
// once the restore is confirmed. All of them must have been inactive on the chain in the latest
// full epoch since the restore. If that is not proven, the error wraps [ErrRunning].
//
// The result quiet is true only if the check passes and at least one of those keys has a validator
// and a signing history. Keys that were never in use say nothing about the original cluster, and
// from the Izar fork on no silent key does. Call CheckRestored on the leader, because only the
// leader's watcher collects the chain data.
func (w *Watcher) CheckRestored(view *fsm.View, now time.Time) (quiet bool, err error) {
	keys := unusedKeys(view)
	if len(keys) == 0 {
		return false, nil
	}
	err = w.checkInactive(view, keys, now)
	hasSignedBefore := func(k *fsmpb.Key) bool { return hasValidator(k) && view.SigningHistory(k.GetPubkey()) != nil }
	return err == nil && !view.IsAfterIzar() && slices.ContainsFunc(keys, hasSignedBefore), err
}

func (w *Watcher) checkInactive(view *fsm.View, keys []*fsmpb.Key, now time.Time) error {
	first := w.firstAfterRestore(view)
	evidence := w.sinceRestore.Load()
	if evidence == nil || evidence.epoch < first || evidence.epoch+inclusionEpochs < w.clock.EpochAt(now) {
		if s := w.Summary(); s != nil && s.Standstill != nil {
			return fmt.Errorf("%w: %v, so it cannot show whether those validators have stopped. If the chain needs "+
				"these keys to produce blocks, make sure that no other validator has the keys, and confirm "+
				"with --without-chain-check", ErrRunning, s.Standstill)
		}
		if due := w.clock.TimeOf((first+1)*w.clock.PerEpoch + restoreSlots); now.Before(due) {
			return fmt.Errorf("%w: wait until %s, when the first full epoch after the restore can be checked",
				ErrRunning, due.UTC().Format(time.RFC3339))
		}
		return fmt.Errorf(
			"%w: the leader has not read the last epoch from its beacon node yet: wait, or see keysteward status",
			ErrRunning)
	}
	var active []string
	for _, k := range keys {
		if hasValidator(k) && evidence.active.Has(k.GetValidatorIndex()) {
			active = append(active, validator.PublicKey(k.GetPubkey()).String())
		}
	}
	if len(active) > 0 {
		more := ""
		if len(active) > maxNamed {
			more = fmt.Sprintf(" and %d more", len(active)-maxNamed)
		}
		return fmt.Errorf("%w: %s%s signed in epoch %d: stop the lost cluster's nodes and all other validators, "+
			"then repeat this after the next epoch",
			ErrActive, strings.Join(active[:min(len(active), maxNamed)], ", "), more, evidence.epoch)
	}
	if evidence.doubt != nil {
		return fmt.Errorf("%w: %w", ErrRunning, evidence.doubt)
	}
	return nil
}

// unusedKeys returns the keys that must be inactive on the chain after a restore: quarantined keys
// that no pod holds as a keystore. That includes keys that had no validator or had never signed
// when the backup was made.
func unusedKeys(view *fsm.View) (list []*fsmpb.Key) {
	for k := range view.Keys(nil) {
		// These keys may run outside the cluster, and stay out of use when the restore is
		// confirmed.
		unconfirmed := fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil
		paused := k.GetPaused() &&
			view.Pause(fsm.KeyTarget(k.GetPubkey())).GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE
		if k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING || unconfirmed || paused {
			continue
		}
		if h := k.GetHolder(); h == nil || view.Allocation(h.GetNamespace(), h.GetName()).GetRemote() {
			list = append(list, k)
		}
	}
	return list
}
