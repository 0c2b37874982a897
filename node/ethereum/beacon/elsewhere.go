package beacon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// maxPausedAtOnce limits the findings for one pool in one epoch. More can be a fault of the beacon node, which must not
	// stop the fleet. Each pool has its own count, so that one owner's keys cannot hide those of another.
	maxPausedAtOnce = 64
	// clockMargin is the number of slots by which the clock that timed a proof can be behind that of a validator client.
	clockMargin = 2
	// findingsAtOnce is per command.
	findingsAtOnce = 1000
)

type findings = []*fsmpb.ObserveActivity_Finding

func findingOf(k *fsmpb.Key, blockSlot uint64) *fsmpb.ObserveActivity_Finding {
	return &fsmpb.ObserveActivity_Finding{Pubkey: k.GetPubkey(), ProvenWallMs: k.GetProvenWallMs(), BlockSlot: blockSlot}
}

// firstEpoch is the first whole epoch after the key's last proof or confirmation, and after the last restore.
func (w *Watcher) firstEpoch(view *fsm.View, k *fsmpb.Key) uint64 {
	restore := view.Meta().GetRestore()
	since := time.UnixMilli(max(k.GetProvenWallMs(), restore.GetWallMs(), restore.GetConfirmedWallMs()))
	return (w.clock.slotAt(since)+clockMargin)/w.clock.perEpoch + 1
}

// signedElsewhere returns a finding if the chain has an attestation or a block of the key that this cluster cannot have
// signed, and the key is not paused for that yet.
func (w *Watcher) signedElsewhere(
	view *fsm.View, k *fsmpb.Key, epoch uint64, o outcome, blocks []block,
) (f *fsmpb.ObserveActivity_Finding) {
	if o == included && view.SignedElsewhere(k, epoch, 0) {
		f = findingOf(k, 0)
	}
	for _, b := range blocks {
		if b.made && view.SignedElsewhere(k, epoch, b.slot) {
			f = findingOf(k, b.slot)
		}
	}
	if f == nil || view.RestoreOpen() || epoch < w.firstEpoch(view, k) ||
		view.Pause(fsm.KeyTarget(k.GetPubkey())).GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		return nil
	}
	return f
}

// report proposes findings, if the cluster's feature level has them.
func (w *Watcher) report(ctx context.Context, s Session, epoch uint64, active, quiet findings) error {
	var commands []*fsmpb.ObserveActivity
	for part := range slices.Chunk(active, findingsAtOnce) {
		commands = append(commands, &fsmpb.ObserveActivity{Epoch: epoch, Active: part})
	}
	for part := range slices.Chunk(quiet, findingsAtOnce) {
		commands = append(commands, &fsmpb.ObserveActivity{Epoch: epoch, Quiet: part})
	}
	if len(active) > 0 {
		w.log.Error("keys run elsewhere", "keys", len(active), "epoch", epoch, "first", validator.PublicKey(active[0].GetPubkey()).String())
	}
	for _, c := range commands {
		cmd := &fsmpb.Command{Caller: &fsmpb.Caller{Name: "watcher", Role: "duty"}, Body: &fsmpb.Command_ObserveActivity{ObserveActivity: c}}
		if errors.Is(s.View().Accepts(cmd), fsm.Refused(fsm.FeatureRefused)) {
			break
		}
		if _, err := s.Propose(ctx, cmd); err != nil {
			return fmt.Errorf("%w: %w", errCluster, err)
		}
	}
	return nil
}

// proofOf identifies one confirmation of a key.
type proofOf struct {
	pubkey validator.PublicKey
	wallMs int64
}

// quarantineCheck is one look at the keys that wait for the chain.
type quarantineCheck struct {
	w    *Watcher
	view *fsm.View
	// By epoch.
	active, cleared map[uint64]findings
	quiet           map[proofOf]uint64
}

// checkQuarantines ends a quarantine after two consecutive epochs without activity. Any sign of activity counts, but
// its absence needs evidence: a penalty, or an answer about liveness that passes [client.checkControls].
func (w *Watcher) checkQuarantines(ctx context.Context, c *client, s Session, present uint64) error {
	view := s.View()
	if w.checked >= present {
		return nil
	}
	var keys []*fsmpb.Key
	for k := range view.QuarantinedWithoutPod() {
		if fsm.WaitsForChain(k) && !fsm.IsContradicted(k) && !view.RestoreOpen() && w.firstEpoch(view, k) < present {
			keys = append(keys, k)
		}
	}
	q := &quarantineCheck{w, view, make(map[uint64]findings), make(map[uint64]findings), make(map[proofOf]uint64)}
	err := q.ask(ctx, c, keys, present)
	for epoch := present - rewardsDelay; epoch < present; epoch++ { // activity first: it voids the other finding
		if failed := w.report(ctx, s, epoch, q.active[epoch], nil); failed != nil {
			return failed
		}
	}
	for epoch, cleared := range q.cleared {
		err = errors.Join(err, w.report(ctx, s, epoch, nil, cleared))
	}
	if err != nil {
		return fmt.Errorf("activity of keys in quarantine: %w", err)
	}
	w.checked = present
	w.quiet = q.quiet
	return nil
}

func (q *quarantineCheck) ask(ctx context.Context, c *client, keys []*fsmpb.Key, present uint64) error {
	recent := present - 1
	settled := present - rewardsDelay
	started, waiting, err := c.started(ctx, keys)
	if err != nil {
		return err
	}
	for _, k := range waiting {
		q.wasQuiet(k, recent)
	}
	live, livenessErr := c.activeIn(ctx, recent, slices.Sorted(maps.Keys(started)))
	maps.DeleteFunc(started, func(index uint64, k *fsmpb.Key) bool {
		if live[index] {
			q.active[recent] = append(q.active[recent], findingOf(k, 0))
		}
		return live[index] || q.w.firstEpoch(q.view, k) > settled
	})
	outcomes, err := c.attestations(ctx, settled, slices.Sorted(maps.Keys(started)))
	if err != nil && !isUnsupported(err) {
		return err
	}
	var open []*fsmpb.Key
	for index, k := range started {
		switch outcomes[index] {
		case included:
			q.active[settled] = append(q.active[settled], findingOf(k, 0))
		case missed, notDue:
			q.wasQuiet(k, settled)
		default:
			open = append(open, k)
		}
	}
	if len(open) == 0 {
		return nil
	}
	if livenessErr != nil {
		return livenessErr
	}
	if err := c.checkControls(ctx, recent, q.w.clock.perEpoch); err != nil {
		return err
	}
	for _, k := range open {
		q.wasQuiet(k, recent)
	}
	return nil
}

func (q *quarantineCheck) wasQuiet(k *fsmpb.Key, epoch uint64) {
	proof := proofOf{validator.PublicKey(k.GetPubkey()), k.GetProvenWallMs()}
	q.quiet[proof] = epoch
	if q.w.quiet[proof]+1 == epoch {
		q.cleared[epoch] = append(q.cleared[epoch], findingOf(k, 0))
	}
}

// started returns by index the keys whose validator was activated, and the others. The recorded status is not trusted
// to show that one was not: it can be an epoch old, or not read yet.
func (c *client) started(ctx context.Context, keys []*fsmpb.Key) (started map[uint64]*fsmpb.Key, waiting []*fsmpb.Key, err error) {
	started = make(map[uint64]*fsmpb.Key)
	var unknown []*fsmpb.Key
	for _, k := range keys {
		if isActive(k) {
			started[k.GetValidatorIndex()] = k
		} else {
			unknown = append(unknown, k)
		}
	}
	for batch := range slices.Chunk(unknown, c.cfg.Batch) {
		answer, err := c.validators(ctx, stateHead, ids(batch))
		if err == nil {
			err = checkVerified(answer.Optimistic)
		}
		if err == nil && answer.Data == nil {
			err = errNoData
		}
		if err != nil {
			return nil, nil, err
		}
		found := make(map[validator.PublicKey]beaconValidator)
		for _, raw := range answer.Data {
			pubkey, v, err := parseValidator(raw)
			if err != nil {
				return nil, nil, err
			}
			found[pubkey] = v
		}
		for _, k := range batch {
			if v, exists := found[validator.PublicKey(k.GetPubkey())]; exists && !strings.HasPrefix(v.Status, "pending_") {
				started[uint64(*v.Index)] = k
			} else {
				waiting = append(waiting, k)
			}
		}
	}
	return started, waiting, nil
}
