package fsm

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Pools sign again once a restore is confirmed, so the confirmation chooses each disputed fee
// recipient: the one from before the restore if it says so, and otherwise the backup's. The API
// refuses a confirmation that names neither. The rest of a pool's dispute stays open, so the choice
// is stored in the dispute, and a later restore does not offer the rejected address again.

// FeeRecipientReverted reports whether a disputed pool has a different fee recipient than it had
// before the restore, and no operator has chosen between the two.
func FeeRecipientReverted(p *fsmpb.Pool) bool {
	d := p.GetDisputed()
	return d != nil && !d.GetFeeRecipientChosen() &&
		!bytes.Equal(d.GetDiscarded().GetFeeRecipient(), p.GetSettings().GetFeeRecipient())
}

// keepFeeRecipients gives each disputed pool the fee recipient that it had before the restore.
func (w restoreTxn) keepFeeRecipients() {
	for _, p := range collectRows(w.view().Pools()) {
		if !FeeRecipientReverted(p) {
			continue
		}
		kept := p.GetDisputed().GetDiscarded().GetFeeRecipient()
		detail := hexName(kept)
		if former := w.noteAddressChange(graveFeeRecipient, p.GetSettings().GetFeeRecipient(), kept); former != "" {
			detail = audit.Address(kept) + ", was " + former
		}
		p = proto.CloneOf(p)
		p.Settings.FeeRecipient = kept
		mustInsert(w.txn, tablePools, p)
		w.record(auditaction.PoolKeepFeeRecipient, p.GetName(), detail)
	}
}

// storeChosenRecipients stores the fee recipients in force as the operator's choice, unless a
// restore is unconfirmed. A choice of the backup's address gets an audit record, by which a later
// restore knows that it is newer than a backup with the rejected address (restore_ages.go).
func (w restoreTxn) storeChosenRecipients() {
	if !w.follows(chosenRecipientsAreStored) || isRestoreOpen(w.meta) {
		return
	}
	for _, p := range collectRows(w.view().Pools()) {
		if FeeRecipientReverted(p) {
			w.record(auditaction.PoolRevertFeeRecipient, p.GetName(), audit.Address(p.GetSettings().GetFeeRecipient())+
				", instead of "+audit.Address(p.GetDisputed().GetDiscarded().GetFeeRecipient()))
		}
		w.markRecipientChosen(p)
	}
}

// markRecipientsOfBackup marks the choices that a backup of an earlier feature level has not
// stored. It runs while the pools have only the backup's disputes.
func (w restoreTxn) markRecipientsOfBackup(backup *View) {
	if !w.follows(chosenRecipientsAreStored) || backup.RestoreOpen() {
		return
	}
	for _, p := range collectRows(w.view().Pools()) {
		w.markRecipientChosen(p)
	}
}

func (w restoreTxn) markRecipientChosen(p *fsmpb.Pool) {
	if p.GetDisputed() != nil {
		p = proto.CloneOf(p)
		p.Disputed.FeeRecipientChosen = true
		mustInsert(w.txn, tablePools, p)
	}
}

// withChosenRecipient returns a version of a pool's settings with the pool's present fee recipient,
// if an operator has chosen that.
func withChosenRecipient(version *fsmpb.PoolSettings, p *fsmpb.Pool) *fsmpb.PoolSettings {
	if !p.GetDisputed().GetFeeRecipientChosen() {
		return version
	}
	version = proto.CloneOf(version)
	version.FeeRecipient = p.GetSettings().GetFeeRecipient()
	return version
}
