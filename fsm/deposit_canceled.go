package fsm

import (
	"bytes"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A transaction with a new nonce always pays with the current terms: the withdrawal credentials,
// amount and payer. Suppose that an operator corrects a wrong withdrawal address while a deposit is
// pending. She can save the stake only by canceling the deposit, which means using its nonce for
// another transaction from a wallet. Signing the same deposit again would lose the stake after all.
// Signing it with the new terms is no better: the old deposit data is public, and if anyone pays
// with that data first, the validator gets the old address. So the key is retired.

const canceledDetail = "its deposit was lost, and the withdrawal address, the amount or the payer has changed since"

// isLost reports whether the deposit was signed, and none of its transactions can be included
// anymore.
func isLost(d *fsmpb.Deposit) bool { return isPlanned(d) && len(d.GetLosses()) > 0 }

// WasSignedOtherwise reports whether a deposit is lost, and had other withdrawal credentials or
// another amount than these.
func WasSignedOtherwise(d *fsmpb.Deposit, credentials []byte, amountGwei uint64) bool {
	return isLost(d) && (!bytes.Equal(d.GetCredentials(), credentials) || d.GetAmountGwei() != amountGwei)
}

// retireCanceledDeposits retires the keys of named pools whose deposits are lost and no longer
// match their pool's terms.
func (w depositTxn) retireCanceledDeposits() {
	if !w.follows(newNoncesPayPresentTerms) {
		return
	}
	retired := newRetirement()
	for _, d := range collectRows(w.view().DepositsIn(fsmpb.DepositState_DEPOSIT_STATE_PLANNED)) {
		k := w.key(d.GetPubkey())
		pool := w.view().PoolByID(PoolID(k))
		// A restored key may have been paid for after the backup. If it was not, the restore's
		// confirmation retires the key.
		if isLost(d) && pool != nil && k.GetOrigin() != originIn(pool) && !k.GetRestored() {
			w.keys().retire(retired, k, RetiredCanceled, canceledDetail)
		}
	}
	w.keys().detachRetiredKeys(retired)
}

// RetireCanceled returns the command that retires a key whose lost deposit differs from the
// leader's settings. If the feature level is too low for the reason [RetiredCanceled], the command
// forces the retirement with the reason [RetiredOperator].
func (v *View) RetireCanceled(pubkey []byte) *fsmpb.Command {
	c := &fsmpb.RetireKeys{Pubkeys: [][]byte{pubkey}, Reason: RetiredCanceled, Detail: canceledDetail}
	if !newNoncesPayPresentTerms.holdsIn(v.Meta()) {
		c.Reason = RetiredOperator
		c.Force = true
	}
	return fsmpb.NewCommand(c)
}
