package fsm

import (
	"bytes"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Every new nonce pays the present terms. An operator who has corrected a withdrawal address can
// save a pending deposit only by using its nonce in a wallet. Signing that deposit again would lose
// the stake after all. Signing it with the new terms is no better: its former data is public, and
// whoever pays that first decides the validator's owner. So the key is retired.

const canceledDetail = "its deposit was lost, and the withdrawal address, the amount or the payer has changed since"

// isLost reports whether the deposit was signed, and none of its transactions can be included
// anymore.
func isLost(d *fsmpb.Deposit) bool { return isPlanned(d) && len(d.GetLosses()) > 0 }

// WasSignedOtherwise reports whether a deposit is lost, and had other withdrawal credentials or
// another amount than these.
func WasSignedOtherwise(d *fsmpb.Deposit, credentials []byte, amountGwei uint64) bool {
	return isLost(d) && (!bytes.Equal(d.GetCredentials(), credentials) || d.GetAmountGwei() != amountGwei)
}

// retireCanceledDeposits retires the keys of named pools whose deposits are lost, and no longer
// have their pool's terms.
func (w depositTxn) retireCanceledDeposits() {
	if !w.follows(newNoncesPayPresentTerms) {
		return
	}
	retired := newRetirement()
	for _, d := range collectRows(w.view().DepositsIn(fsmpb.DepositState_DEPOSIT_STATE_PLANNED)) {
		k := w.key(d.GetPubkey())
		pool := w.view().PoolByID(PoolID(k))
		// A restored key may have been paid for after the backup. The confirmation retires it if it
		// was not.
		if isLost(d) && pool != nil && k.GetOrigin() != originIn(pool) && !k.GetRestored() {
			w.keys().retire(retired, k, RetiredCanceled, canceledDetail)
		}
	}
	w.keys().detachRetiredKeys(retired)
}

// RetireCanceled returns the command that retires a key whose lost deposit differs from the
// leader's settings. A cluster that is too old for the reason [RetiredCanceled] gets a forced
// [RetiredOperator] instead.
func (v *View) RetireCanceled(pubkey []byte) *fsmpb.Command {
	c := &fsmpb.RetireKeys{Pubkeys: [][]byte{pubkey}, Reason: RetiredCanceled, Detail: canceledDetail}
	if !newNoncesPayPresentTerms.holdsIn(v.Meta()) {
		c.Reason = RetiredOperator
		c.Force = true
	}
	return fsmpb.NewCommand(c)
}
