package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Confirming a restore resumes signing. Paying is a second decision, because a backup also brings
// back what the operator has withdrawn or corrected since.
//
// The record of the restore can hold all new payments. The hold belongs to no account, so it also
// covers accounts that are opened later. Transactions that are already signed are still sent and
// replaced. A further restore keeps the hold of either state. Only a ResumeDeposits after the
// confirmation ends the hold. Before the confirmation, pods cannot ask for keys, so the operator
// could not see what would be paid.

// HeldStop is the prefix of the reason that [View.StopOf] gives for a hold.
const HeldStop = "payments are held after a restore"

// maxHoldReasons limits how many reasons a hold can collect over a series of restores.
const maxHoldReasons = 10

// PaymentsHeld reports whether a confirmed restore holds all new payments.
func (v *View) PaymentsHeld() bool { return paymentsHeld(v.Meta()) }

func paymentsHeld(m *fsmpb.Meta) bool {
	return len(m.GetRestore().GetHoldReasons()) > 0 && !isRestoreOpen(m)
}

// StopOf returns why an account pays nothing until an operator resumes deposits, or nil if there is
// no such reason. It joins the account's own stop and the hold of a restore. The account may be
// nil.
func (v *View) StopOf(a *fsmpb.Account) *fsmpb.Stop { return stopOf(v.Meta(), a) }

func stopOf(m *fsmpb.Meta, a *fsmpb.Account) *fsmpb.Stop {
	own := a.GetStop()
	if a == nil || !paymentsHeld(m) {
		return own
	}
	r := m.GetRestore()
	// Every waiting pod is shown this text, so it names no pool and no other pod.
	reason := HeldStop + ": check in keysteward restore status what would be paid, then run keysteward deposits resume"
	if own != nil {
		reason = own.GetReason() + stopSeparator + reason
	}
	return &fsmpb.Stop{
		Reason:      reason,
		Nonce:       max(own.GetNonce(), a.GetNextNonce()),
		SinceWallMs: cmp.Or(own.GetSinceWallMs(), r.GetConfirmedWallMs()),
	}
}

// holdPayments holds payments, and adds the reason to the hold's list of reasons.
func (w restoreTxn) holdPayments(reason string) {
	reasons := w.meta.GetRestore().GetHoldReasons()
	if len(reasons) >= maxHoldReasons || slices.Contains(reasons, reason) {
		return
	}
	r := w.mutableRestore()
	r.HoldReasons = append(r.HoldReasons, reason)
	w.record(auditaction.RestoreHold, w.meta.GetClusterId(), reason)
}

// holdFor holds payments if names is not empty. The format has one %s, which gets the first few
// names.
func (w restoreTxn) holdFor(format string, names []string) {
	const named = 3
	if len(names) == 0 {
		return
	}
	list := strings.Join(names[:min(len(names), named)], ", ")
	if len(names) > named {
		list += fmt.Sprintf(" and %d more", len(names)-named)
	}
	w.holdPayments(truncate(fmt.Sprintf(format, list)))
}

// holdDoubtfulPayments holds payments if the restored state could pay for something that the
// operator no longer wants.
func (w restoreTxn) holdDoubtfulPayments(backup *View, old *entryTxn) {
	w.holdFor("the restore reverted what is paid for pool %s", w.revertedPools(old))
	w.holdFor(heldForOrders, poolsWithOrders(backup))
	w.holdFor("the restore gave released keys back to pod %s", w.revertedReleases(backup, old))
	w.holdFor(heldForImports, keyNames(w.revertedImports(backup, old)))
	discardedReasons := old.meta.GetRestore().GetHoldReasons()
	backupReasons := backup.Meta().GetRestore().GetHoldReasons()
	for _, reason := range slices.Concat(discardedReasons, backupReasons) {
		w.holdPayments(reason)
	}
}

const (
	heldForOrders  = "the backup has unpaid orders of pool %s"
	heldForImports = "the restore undid the import of key %s"
)

// holdAfterUpgrade holds payments for an unconfirmed restore that began at an earlier feature
// level. It can use only the reasons that the state still shows.
func (w restoreTxn) holdAfterUpgrade() {
	w.holdFor(heldForOrders, poolsWithOrders(w.view()))
	w.holdFor(heldForImports, keyNames(w.meta.GetRestore().GetFirstDiscardedImports()))
}

func keyNames(pubkeys [][]byte) (names []string) {
	for _, pubkey := range pubkeys {
		names = append(names, hexName(pubkey))
	}
	return names
}

func poolsWithOrders(v *View) (pools []string) {
	for _, order := range v.UnpaidOrders() {
		pools = append(pools, order.Pool)
	}
	return slices.Compact(pools)
}

// revertedPools names the pools that can pay for something that they could not pay for in the
// discarded state.
func (w restoreTxn) revertedPools(old *entryTxn) (names []string) {
	for p := range w.view().Pools() {
		was := poolByName(old.txn, p.GetName())
		if was != nil && (was.GetDeleted() || paysOtherwise(p.GetSettings(), was.GetSettings())) {
			names = append(names, p.GetName())
		}
	}
	return names
}

// paysOtherwise reports whether the restored settings (s) allow a payment that the discarded
// settings (was) did not allow.
func paysOtherwise(s, was *fsmpb.PoolSettings) bool {
	limitRaised := was.GetMaxKeys() > 0 && (s.GetMaxKeys() == 0 || s.GetMaxKeys() > was.GetMaxKeys())
	sizeRaised := s.GetSharedKeys() > was.GetSharedKeys()
	sharingEnded := s.GetCopies() == 0 && was.GetCopies() > 0
	namespaceAdded := slices.ContainsFunc(s.GetNamespaces(), func(namespace string) bool {
		return !AllowsNamespace(&fsmpb.Pool{Settings: was}, namespace)
	})
	allowsMore := limitRaised || sizeRaised || sharingEnded || namespaceAdded
	return allowsMore || !proto.Equal(paymentSettings(s), paymentSettings(was))
}

// paymentSettings returns a copy of s without the limits, and without the settings that cannot
// affect a payment. A setting that does not declare the option (payment) in fsm.proto is kept, so a
// new setting counts as affecting payments.
func paymentSettings(s *fsmpb.PoolSettings) *fsmpb.PoolSettings {
	s = proto.CloneOf(s)
	settings := s.ProtoReflect()
	fields := settings.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		declared := proto.GetExtension(field.Options(), fsmpb.E_Payment).(fsmpb.Payment)
		if declared != fsmpb.Payment_PAYMENT_UNSPECIFIED {
			settings.Clear(field)
		}
	}
	return s
}

// revertedReleases names the pods to which the restore has given back a released key. Other pods
// had that key or could wait for it, and their requests would now cause deposits. The release can
// even be older than the backup, because a restore discards every proof of termination.
func (w restoreTxn) revertedReleases(backup *View, old *entryTxn) (pods []string) {
	sameCluster := old.meta.GetClusterId() == w.meta.GetClusterId()
	for a := range w.view().Allocations() {
		pod := a.GetPod()
		hadLeft := func(pubkey []byte) bool {
			was := old.key(pubkey)
			if was.GetRetiredReason() != "" {
				// Count only the retirements that an operator can undo (see blockOf). An exit
				// cannot be undone.
				blocked := old.restores().blockOf(was) != fsmpb.Pause_BLOCK_UNSPECIFIED
				return blocked && !proto.Equal(old.allocation(pod).GetPod(), pod)
			}
			adoptedByOtherCluster := !sameCluster && IsQuarantinedSinceImport(was)
			return was != nil && !adoptedByOtherCluster && !proto.Equal(was.GetHolder(), pod)
		}
		wasDue := isDue(old.allocation(pod)) || isDue(backup.Allocation(pod.GetNamespace(), pod.GetName()))
		if wasDue || slices.ContainsFunc(a.GetKeys(), hadLeft) {
			pods = append(pods, pod.FullName())
		}
	}
	return pods
}

// revertedImports returns the imported keys that pods can no longer wait for: the restored state
// lacks them, or their deposits.
func (w restoreTxn) revertedImports(backup *View, old *entryTxn) [][]byte {
	pubkeys := collectRows(old.view().DiscardedImports(backup))
	for k := range w.view().QuarantinedWithoutPod() {
		if was := old.key(k.GetPubkey()); was != nil && WaitsForDeposit(k) && !WaitsForDeposit(was) {
			pubkeys = append(pubkeys, k.GetPubkey())
		}
	}
	return pubkeys
}
