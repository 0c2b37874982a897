package fsm

import (
	"cmp"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// recordStepTime stores when a changed deposit reached its state, and deletes the times of steps that
// a reorg or a loss has undone. old is nil for a new deposit.
func (w *entryTxn) recordStepTime(old, d *fsmpb.Deposit) {
	if w.meta.GetFeatureLevel() < 4 {
		return
	}
	now := w.cmd.GetWallMs()
	if isPending(old) && len(d.GetAttempts()) > len(old.GetAttempts()) {
		d.ReplacedWallMs = now
		return
	}
	switch d.GetState() {
	case fsmpb.DepositState_DEPOSIT_STATE_PLANNED:
		d.PlannedWallMs, d.SignedWallMs, d.SentWallMs, d.ReplacedWallMs = now, 0, 0, 0
	case fsmpb.DepositState_DEPOSIT_STATE_SIGNED:
		d.SignedWallMs = now
	case fsmpb.DepositState_DEPOSIT_STATE_SENT:
		d.SentWallMs, d.MinedWallMs = cmp.Or(d.GetSentWallMs(), now), 0
	case fsmpb.DepositState_DEPOSIT_STATE_MINED:
		d.MinedWallMs = now
	case fsmpb.DepositState_DEPOSIT_STATE_FINAL:
		d.FinalWallMs = now
	}
}
