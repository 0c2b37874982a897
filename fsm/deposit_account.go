package fsm

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// stopAccount stops deposits from a funding account because another party is sending transactions
// from it. The command reports the nonce that the account has reached on the chain. It is refused
// if that nonce is already accounted for, either by the cluster's own next nonce or by an operator
// who resumed deposits. So a delayed duplicate of the command does not stop the account again.
func (w depositTxn) stopAccount(c *fsmpb.StopAccount) Result {
	a := w.account(c.GetChainId(), c.GetAccount())
	if a == nil {
		return Result{Refusal: refuseAccountUnknown(c.GetAccount(), c.GetChainId())}
	}
	if c.GetUnknownFork() != "" {
		w.stopAtFork(a, c.GetUnknownFork())
		return Result{}
	}
	nonce := c.GetStop().GetNonce()
	if c.GetStop().GetReason() == "" || nonce > maxNonce {
		return Result{Refusal: refuseStopInvalid()}
	}
	if known := max(a.GetNextNonce(), a.GetResumedNonce()); nonce <= known {
		return Result{Refusal: refuseStopKnown(nonce, known)}
	}
	w.recordStop(a, c.GetStop().GetReason(), nonce)
	return Result{}
}

// resumeDeposits re-enables a funding account that was stopped because another party sent
// transactions from it. The cluster may then skip the nonces of those transactions. The operator
// confirms them up to c.Nonce, and the command is refused if the other party is known to have used
// more. The command also resumes payments that are held after a restore. It is idempotent.
func (w depositTxn) resumeDeposits(c *fsmpb.ResumeDeposits) Result {
	a := w.account(c.GetChainId(), c.GetAccount())
	if a == nil {
		return Result{Refusal: refuseAccountUnknown(c.GetAccount(), c.GetChainId())}
	}
	stop := stopOf(w.meta, a)
	if stop == nil {
		return Result{}
	}
	if n := stop.GetNonce(); n > c.GetNonce() {
		return Result{Refusal: refuseResumeOutdated(a.GetAddress(), n, c.GetNonce(), stop.GetReason())}
	}
	a = proto.CloneOf(a)
	if n := stop.GetNonce(); n > a.GetNextNonce() {
		a.ResumedNonce = max(a.GetResumedNonce(), n)
	}
	if paymentsHeld(w.meta) {
		w.restores().mutableRestore().HoldReasons = nil
	}
	a.Stop = nil
	mustInsert(w.txn, tableAccounts, a)
	w.record(auditaction.DepositsResume, hexName(a.GetAddress()), stop.GetReason())
	return Result{}
}

// advanceNonce skips nonces that third-party transactions have used. An operator must have
// confirmed these nonces with a [fsmpb.ResumeDeposits].
func (w depositTxn) advanceNonce(c *fsmpb.AdvanceNonce) Result {
	a := w.account(c.GetChainId(), c.GetAccount())
	switch {
	case a == nil:
		return Result{Refusal: refuseAccountUnknown(c.GetAccount(), c.GetChainId())}
	case c.GetFrom() != a.GetNextNonce():
		return Result{Refusal: refuseAdvanceOutdated(c.GetFrom(), a.GetNextNonce())}
	case c.GetTo() <= c.GetFrom():
		return Result{Refusal: refuseAdvanceInvalid(c.GetFrom(), c.GetTo())}
	case a.GetStop() != nil || c.GetTo() > a.GetResumedNonce():
		return Result{Refusal: refuseAdvanceUnconfirmed(c.GetTo(), a.GetResumedNonce())}
	}
	if d := w.depositWithNonce(a, c.GetFrom()); d != nil {
		return Result{Refusal: refuseAdvanceSigned(c.GetFrom(), d.GetPubkey())}
	}
	a = proto.CloneOf(a)
	a.GivenUp = append(a.GetGivenUp(), &fsmpb.NonceRange{First: c.GetFrom(), Last: c.GetTo() - 1})
	w.moveNonce(a, c.GetTo())
	w.record(auditaction.AccountAdvance, hexName(a.GetAddress()),
		fmt.Sprintf("nonces %d to %d were used by somebody else", c.GetFrom(), c.GetTo()-1))
	return Result{}
}

// moveNonce sets the next nonce of an account. It also clears ResumedNonce, the limit up to which
// an operator has allowed skipping nonces, once the account has reached that limit.
func (w depositTxn) moveNonce(a *fsmpb.Account, next uint64) {
	a = proto.CloneOf(a)
	a.NextNonce = next
	if next >= a.GetResumedNonce() {
		a.ResumedNonce = 0
	}
	mustInsert(w.txn, tableAccounts, a)
}

// depositWithNonce returns an unfinished deposit of the account that was signed with this nonce or
// a later one. When nonce is the account's next nonce, no such deposit should exist.
func (w depositTxn) depositWithNonce(a *fsmpb.Account, nonce uint64) *fsmpb.Deposit {
	for _, state := range []fsmpb.DepositState{
		fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.DepositState_DEPOSIT_STATE_SENT,
		fsmpb.DepositState_DEPOSIT_STATE_MINED,
	} {
		for d := range rows(w.txn, tableDeposits, indexState, stateKey(state)...) {
			payer := accountKey(d.GetChainId(), d.GetAccount())
			ofAccount := string(payer) == string(accountKey(a.GetChainId(), a.GetAddress()))
			if ofAccount && d.GetAttempts()[0].GetNonce() >= nonce {
				return d
			}
		}
	}
	return nil
}

// stopAfterLoss stops the account if a third-party transaction took the nonce of a deposit. The
// same command records the lost deposit and stops the account, so that nothing can be signed in
// between.
func (w depositTxn) stopAfterLoss(lost *fsmpb.Deposit, o *fsmpb.Observation) {
	a := w.account(lost.GetChainId(), lost.GetAccount())
	if !o.GetForeignTransaction() || a == nil {
		return
	}
	losses := lost.GetLosses()
	w.recordStop(a, o.GetReason(), losses[len(losses)-1].GetNonce()+1)
}
