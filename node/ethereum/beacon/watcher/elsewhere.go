package watcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// findingsPerCommand is the maximum number of keys that one Raft command reports as active or
// inactive.
const findingsPerCommand = 1000

type findings = []*fsmpb.ObserveActivity_Finding

func findingOf(k *fsmpb.Key, blockSlot uint64) *fsmpb.ObserveActivity_Finding {
	return &fsmpb.ObserveActivity_Finding{
		Pubkey:       k.GetPubkey(),
		ProvenWallMs: k.GetProvenWallMs(),
		BlockSlot:    blockSlot,
	}
}

// firstEpochOfOutsideActivity returns the first epoch in which a key's activity can count as
// signing outside the cluster. That is the first whole epoch after the key's last proof of
// termination or operator confirmation, and after the last restore.
func (w *Watcher) firstEpochOfOutsideActivity(view *fsm.View, k *fsmpb.Key) uint64 {
	return firstEpochAfterProof(view, k, w.clock)
}

func firstEpochAfterProof(view *fsm.View, k *fsmpb.Key, clock beaconapi.Clock) uint64 {
	restore := view.Meta().GetRestore()
	since := time.UnixMilli(max(k.GetProvenWallMs(), restore.GetWallMs(), restore.GetConfirmedWallMs()))
	return (clock.SlotAt(since)+duty.ClockMargin)/clock.PerEpoch + 1
}

// pauseKeysActiveElsewhere pauses the keys that signed outside the cluster in an epoch, however
// many they are. A needless pause costs rewards, but a missing one costs stake.
func (w *Watcher) pauseKeysActiveElsewhere(
	ctx context.Context, s keystate.Session, keys map[uint64]*fsmpb.Key, r *epochRecord,
) error {
	view := s.View()
	lastBlock := make(map[uint64]uint64)
	for _, b := range slices.Concat(r.blocks, r.dropped) {
		lastBlock[b.Proposer] = max(lastBlock[b.Proposer], b.Slot)
	}
	var active findings
	for index, k := range keys {
		if f := w.signedElsewhere(view, k, r.epoch, r.voted.Has(index), lastBlock[index]); f != nil {
			active = append(active, f)
		}
	}
	// Audit records list ranges of ordinals, so this order needs the fewest records.
	slices.SortFunc(active, func(a, b *fsmpb.ObserveActivity_Finding) int {
		return cmp.Compare(view.Key(a.GetPubkey()).GetOrdinal(), view.Key(b.GetPubkey()).GetOrdinal())
	})
	return w.reportActivity(ctx, s, r.epoch, active, nil)
}

// signedElsewhere checks whether the key signed outside the cluster in an epoch. It returns a
// finding if the chain has an attestation or a block of the key that this cluster cannot have
// signed. It returns nil if the key is already paused for that reason. The argument blockSlot is
// the slot of the key's block, or 0 if it proposed none.
func (w *Watcher) signedElsewhere(
	view *fsm.View, k *fsmpb.Key, epoch uint64, voted bool, blockSlot uint64,
) *fsmpb.ObserveActivity_Finding {
	var f *fsmpb.ObserveActivity_Finding
	switch {
	case blockSlot > 0 && view.SignedElsewhere(k, epoch, blockSlot):
		f = findingOf(k, blockSlot)
	case voted && view.SignedElsewhere(k, epoch, 0):
		f = findingOf(k, 0)
	}
	if f != nil && w.chain.isOfIzar(epoch) && len(view.PQKeysForPod(k)) == 0 {
		return nil // Its owner has kept the post-quantum key, so it can only sign elsewhere.
	}
	if f == nil || view.RestoreOpen() || epoch < w.firstEpochOfOutsideActivity(view, k) ||
		view.Pause(fsm.KeyTarget(k.GetPubkey())).GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		return nil
	}
	return f
}

// reportActivity records in the replicated state which keys were active outside the cluster in an
// epoch, and which were quiet (inactive on the chain). It records nothing if the cluster's feature
// level is too low.
func (w *Watcher) reportActivity(ctx context.Context, s keystate.Session, epoch uint64, active, quiet findings) error {
	var commands []*fsmpb.ObserveActivity
	for part := range slices.Chunk(active, findingsPerCommand) {
		commands = append(commands, &fsmpb.ObserveActivity{Epoch: epoch, Active: part})
	}
	for part := range slices.Chunk(quiet, findingsPerCommand) {
		commands = append(commands, &fsmpb.ObserveActivity{Epoch: epoch, Quiet: part})
	}
	if len(active) > 0 {
		w.log.Error("keys run elsewhere", "keys", len(active), "epoch", epoch,
			"first", validator.PublicKey(active[0].GetPubkey()).String())
	}
	for _, c := range commands {
		cmd := fsmpb.NewCommand(c)
		if errors.Is(s.View().Accepts(cmd), fsm.Refused(fsm.FeatureRefused)) {
			break
		}
		if err := propose(ctx, s, cmd); err != nil {
			return err
		}
	}
	return nil
}

// propose commits a command of the watcher.
func propose(ctx context.Context, s keystate.Session, cmd *fsmpb.Command) error {
	cmd.Caller = fsmpb.ControllerCaller("watcher")
	if _, err := s.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("%w: %w", keystate.ErrCluster, err)
	}
	return nil
}
