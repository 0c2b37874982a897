package fsm

import (
	"bytes"
	"slices"
	"strings"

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

// storeChosenRecipients stores that the operator has chosen the backup's address wherever it is in
// force and disputed. The choice gets an audit record, by which a later restore knows that it is
// newer than a backup with the rejected address (restore_ages.go).
func (w restoreTxn) storeChosenRecipients() {
	if !w.follows(chosenRecipientsAreStored) {
		return
	}
	for _, p := range collectRows(w.view().Pools()) {
		if FeeRecipientReverted(p) {
			w.record(auditaction.PoolRevertFeeRecipient, p.GetName(), audit.Address(p.GetSettings().GetFeeRecipient())+
				", instead of "+audit.Address(p.GetDisputed().GetDiscarded().GetFeeRecipient()))
			p = proto.CloneOf(p)
			p.Disputed.FeeRecipientChosen = true
			mustInsert(w.txn, tablePools, p)
		}
	}
}

// revertedInRecord is what 0.12.0 wrote into the audit record of a confirmation that chose the
// backup's fee recipients.
const revertedInRecord = "; the backup's fee recipients apply"

// storeEarlierChoice stores a choice that the state v made at an earlier feature level. It runs
// while the pools have only the disputes of v. Releases before 0.12.0 confirmed without a choice,
// so only the audit record proves one. Without that proof, the next restore asks again.
func (w restoreTxn) storeEarlierChoice(v *View) {
	if v.RestoreOpen() {
		return
	}
	for _, a := range slices.Backward(auditLogOf(v.txn).records) {
		if actionOf(a) == auditaction.RestoreConfirm && a.GetOutcome() == audit.OutcomeDone {
			if strings.Contains(a.GetDetail(), revertedInRecord) {
				w.storeChosenRecipients()
			}
			return
		}
	}
}

// withoutRejectedRecipient returns a pool of the backup or of the discarded state, with the chosen
// fee recipient in place of the rejected one in its dispute. The dispute ends if that leaves
// nothing to choose. The pool may be nil.
func (w restoreTxn) withoutRejectedRecipient(p *fsmpb.Pool) *fsmpb.Pool {
	if !w.follows(chosenRecipientsAreStored) || p.GetDisputed() == nil {
		return p
	}
	p = proto.CloneOf(p)
	d, s := p.GetDisputed(), p.GetSettings()
	// These two differ only after keepFeeRecipients.
	d.Backup.FeeRecipient = s.GetFeeRecipient()
	if d.GetFeeRecipientChosen() {
		d.Discarded.FeeRecipient = s.GetFeeRecipient()
	}
	if !d.GetDeleted() && proto.Equal(d.GetBackup(), s) && proto.Equal(d.GetDiscarded(), s) {
		p.Disputed = nil
	}
	return p
}
