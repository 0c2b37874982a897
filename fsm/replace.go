package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// MaxAttempts is the maximum number of transactions for one deposit. Each has a higher fee
// than the one before, so reaching it is a fault.
const MaxAttempts = 64

// replaceDeposit records a replacement transaction before it is sent. It has the nonce of the
// others, so the chain includes only one of them. All are kept: it may be any.
func (w *entryTxn) replaceDeposit(c *fsmpb.ReplaceDeposit) Result {
	d, a := w.deposit(c.GetPubkey()), c.GetAttempt()
	if d == nil || !isPending(d) {
		return Result{Refusal: refuseDepositNotPending(c.GetPubkey())}
	}
	if no := checkReplacement(c.GetPubkey(), d.GetAttempts(), a); no != nil {
		return Result{Refusal: no}
	}
	d = copyDeposit(d)
	d.Attempts = append(d.GetAttempts(), a)
	w.putDeposit(d)
	w.record("deposit.replace", hexName(d.GetPubkey()), hexName(a.GetTxHash()))
	return Result{}
}

func checkReplacement(pubkey []byte, attempts []*fsmpb.Attempt, a *fsmpb.Attempt) *Refusal {
	last := attempts[len(attempts)-1]
	switch {
	case a.GetNonce() != last.GetNonce():
		return refuseReplacementNonceDiffers(a.GetNonce(), pubkey, last.GetNonce())
	case a.GetFeeCapWei() <= last.GetFeeCapWei() || a.GetTipWei() <= last.GetTipWei():
		return refuseReplacementFeeLow(pubkey, last.GetFeeCapWei(), last.GetTipWei())
	case len(a.GetRaw()) == 0 || len(a.GetRaw()) > maxRaw || len(a.GetTxHash()) != 32 || hasAttempt(attempts, a.GetTxHash()):
		return refuseReplacementInvalid(pubkey, len(a.GetRaw()), a.GetTxHash())
	case len(attempts) >= MaxAttempts:
		return refuseReplacedTooOften(pubkey, len(attempts)-1)
	}
	return nil
}

// isPending reports whether the deposit was signed and is not included in a block.
func isPending(d *fsmpb.Deposit) bool {
	return d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_SIGNED || d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_SENT
}
