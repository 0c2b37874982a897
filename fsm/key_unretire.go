package fsm

import (
	"bytes"
	"strings"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An operator's retirement can be undone without a keystore, because the cluster still has the
// secret. These invariants hold:
//
//   - The key ends in the state that an import of its keystore would give it. So every rule about
//     keys that return, and about their restores, covers it.
//   - No other retirement is undone, and no key returns without a secret or without a stake.
//   - A command undoes only the retirement that its caller saw, because a return raises the fence.

// unretireKey returns a key that an operator has retired to quarantine, in its pool. A key that is
// not retired does not change, so repeating the command is safe.
func (w keyTxn) unretireKey(c *fsmpb.UnretireKey) Result {
	k := w.key(c.GetPubkey())
	switch {
	case k == nil:
		return Result{Refusal: refuseKeyUnknown(hexName(c.GetPubkey()))}
	case k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED:
		return Result{}
	case k.GetFence() != c.GetFence():
		return Result{Refusal: refuseKeyFenceOutdated(c.GetFence(), hexName(c.GetPubkey()), k.GetFence())}
	}
	if refusal := w.view().refuseUnretiring(k); refusal != nil {
		return Result{Refusal: refusal}
	}
	check := w.firstDepositCheck()
	if c.GetReadsChain() {
		check = fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
	}
	w.reimportRetiredKey(k, k.GetSealed(), PoolID(k), check, auditaction.KeyUnretire)
	return Result{}
}

// CanUnretire reports whether the key is retired, and an admin can undo that. The key may be nil.
func (v *View) CanUnretire(k *fsmpb.Key) bool {
	return k.GetRetiredReason() != "" && v.refuseUnretiring(k) == nil
}

func (v *View) refuseUnretiring(k *fsmpb.Key) *Refusal {
	name := hexName(k.GetPubkey())
	switch {
	case IsErased(k):
		return refuseKeyErased(name)
	case isExported(k):
		return refuseUnretireExported(name)
	case k.GetRetiredReason() == RetiredForeign, v.hasOtherOwner(k):
		return refuseUnretireFrontRun(name)
	case k.GetRetiredReason() != RetiredOperator:
		return refuseUnretireOtherReason(name, k.GetRetiredReason())
	case HasExited(k), strings.HasSuffix(k.GetValidatorStatus(), "_slashed"):
		// A key keeps its first reason, so the operator's can hide these.
		return refuseUnretireEnded(name, k.GetValidatorStatus())
	case !IsImportedOrAdopted(k) && isOpenDeposit(v.Deposit(k.GetPubkey())):
		return refuseUnretireUnpaid(name)
	case v.PoolByID(PoolID(k)).GetDeleted():
		return refuseUnretireDeletedPool(name, v.PoolOf(k))
	}
	return nil
}

// hasOtherOwner reports whether the cluster's deposit for a retired key was front-run. The leader
// does not check that for a key that is retired, or has returned.
func (v *View) hasOtherOwner(k *fsmpb.Key) bool {
	const (
		blsPrefix = 0x00
		addressAt = 12
	)
	d := v.Deposit(k.GetPubkey())
	paid := d.GetCredentials()
	if isOpenDeposit(d) || len(paid) != credentialsLength || paid[0] == blsPrefix {
		return false
	}
	if k.GetValidatorStatus() == "" {
		// Before [frontRunKeysAreRetired], only the detail showed it. An operator can write the
		// same, so the chain decides as soon as it has the validator.
		return strings.HasPrefix(k.GetRetiredDetail(), FrontRun)
	}
	return !bytes.Equal(v.CurrentCredentials(k)[addressAt:], paid[addressAt:])
}
