package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A grave change is one with which a single admin can take another party's keys or money. Each is
// counted in the state, in the transaction of its audit record. So all members have the same
// counts, and neither a restart nor a new leader loses or repeats one. The counts never decrease: a
// restore keeps those of the running cluster, and adds only itself.

// graveChange is a kind of grave change. Its value is a position in Meta.GraveChanges, so new kinds
// are appended.
type graveChange int

const (
	graveFeeRecipient graveChange = iota
	graveWithdrawalAddress
	graveKeyMove
	graveKeyExport
	graveAdminToken
	graveRestore
	gravePQDisclosure
)

// graveChangeNames are the values of a metric's label, so they never change.
var graveChangeNames = [...]string{
	graveFeeRecipient:      "fee-recipient",
	graveWithdrawalAddress: "withdrawal-address",
	graveKeyMove:           "key-move",
	graveKeyExport:         "key-export",
	graveAdminToken:        "admin-token",
	graveRestore:           "restore",
	gravePQDisclosure:      "pq-disclosure",
}

// GraveChanges returns how often an address was changed, a key was moved or exported, an admin's
// token was created, a backup was restored, or account seeds were disclosed. It has every kind,
// even if its count is 0.
func (v *View) GraveChanges() map[string]uint64 {
	var counts [len(graveChangeNames)]uint64
	copy(counts[:], v.Meta().GetGraveChanges())
	byName := make(map[string]uint64, len(counts))
	for kind, name := range graveChangeNames {
		byName[name] = counts[kind]
	}
	return byName
}

func (w *entryTxn) countGraveChange(kind graveChange) {
	if !w.follows(graveChangesAreTold) {
		return
	}
	// Earlier views share the slice. Its length must not depend on the kinds that a version knows.
	counts := slices.Clone(w.meta.GetGraveChanges())
	for int(kind) >= len(counts) {
		counts = append(counts, 0)
	}
	counts[kind]++
	w.meta.GraveChanges = counts
}

// noteAddressChange counts a change of an address, and returns the former address for the audit
// record. It returns "" if there is no change to record.
func (w *entryTxn) noteAddressChange(kind graveChange, former, present []byte) string {
	if bytes.Equal(former, present) || !w.follows(graveChangesAreTold) {
		return ""
	}
	w.countGraveChange(kind)
	return audit.Address(former)
}

// addressChanges describes the addresses that differ between two versions of a pool's settings.
func addressChanges(former, present *fsmpb.PoolSettings) string {
	changes := []string{
		audit.AddressChange("fee recipient", former.GetFeeRecipient(), present.GetFeeRecipient()),
		audit.AddressChange("withdrawal address", former.GetWithdrawalAddress(), present.GetWithdrawalAddress()),
	}
	return strings.Join(slices.DeleteFunc(changes, func(text string) bool { return text == "" }), "; ")
}

// recordMove records that a key leaves its pool for another. The argument k is the key before the
// move. The first choice of a pool takes the key from no owner, and a restore only repeats moves,
// so neither is counted.
func (w *entryTxn) recordMove(k *fsmpb.Key, to uint32) {
	v := w.view()
	detail := audit.Move{From: v.PoolOf(k), To: v.PoolName(to)}
	if w.follows(graveChangesAreTold) && !IsUnplaced(k) {
		former := v.PoolByID(PoolID(k)).GetSettings().GetFeeRecipient()
		present := v.PoolByID(to).GetSettings().GetFeeRecipient()
		detail.Fees = audit.AddressChange("fee recipient", former, present)
	}
	if isRestoring := w.replacement != nil; !isRestoring && !IsUnplaced(k) {
		w.countGraveChange(graveKeyMove)
	}
	w.record(auditaction.KeyMove, hexName(k.GetPubkey()), detail.String())
}

// recordExport records and counts that a key's secret leaves the cluster. A repeated export counts
// again, because it can have another recipient.
func (w *entryTxn) recordExport(k *fsmpb.Key, id string) {
	detail := audit.Export{ID: id}
	if w.follows(graveChangesAreTold) {
		detail.Pool = w.view().PoolOf(k)
	}
	w.countGraveChange(graveKeyExport)
	w.record(auditaction.KeyExport, hexName(k.GetPubkey()), detail.String())
}

// recordRevertedAddresses records each pool whose addresses a restore has changed. The discarded
// state (old) takes the records of its own values with it, so only these records keep them.
func (w *entryTxn) recordRevertedAddresses(old *entryTxn) {
	if !w.follows(graveChangesAreTold) {
		return
	}
	for _, p := range collectRows(w.view().Pools()) {
		was := poolByName(old.txn, p.GetName())
		if changes := addressChanges(was.GetSettings(), p.GetSettings()); was != nil && changes != "" {
			w.record(auditaction.PoolRevert, p.GetName(), changes)
		}
	}
}

// recordFirstAddress records that the beacon chain shows a withdrawal address for a validator that
// had BLS credentials. No other change of a validator's address is possible.
func (w *entryTxn) recordFirstAddress(k *fsmpb.Key, credentials []byte) {
	const blsPrefix = 0x00
	former := w.view().CurrentCredentials(k)
	hadBLS := len(former) > 0 && former[0] == blsPrefix
	if !hadBLS || credentials[0] == blsPrefix || !w.follows(graveChangesAreTold) {
		return
	}
	w.countGraveChange(graveWithdrawalAddress)
	w.record(auditaction.KeyCredentials, hexName(k.GetPubkey()),
		audit.AddressChange("withdrawal credentials", former, credentials))
}

// noteDefaultWithdrawal counts a change of where the stakes of [DefaultPool] return to, and returns
// the former value for the audit record, or "" if there is no change. It must run before a member's
// row is replaced (present) or deleted (present is nil).
//
// That setting comes from the members' flags. A member that had none is compared with the last one
// that was known, so replacing the members or starting them without deposits hides no change.
func (w *entryTxn) noteDefaultWithdrawal(old, present *fsmpb.Member) string {
	if !w.follows(graveChangesAreTold) {
		return ""
	}
	former := cmp.Or(audit.WithdrawalOf(old.GetDepositSettings()), w.meta.GetLastWithdrawal())
	for m := range w.view().Members() {
		former = cmp.Or(former, audit.WithdrawalOf(m.GetDepositSettings()))
	}
	announced := audit.WithdrawalOf(present.GetDepositSettings())
	if announced == "" {
		w.meta.LastWithdrawal = cmp.Or(w.meta.GetLastWithdrawal(), former)
		return ""
	}
	w.meta.LastWithdrawal = announced
	if former == "" || former == announced {
		return ""
	}
	w.countGraveChange(graveWithdrawalAddress)
	return former
}
