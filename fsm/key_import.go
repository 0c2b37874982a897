package fsm

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// maxSealedKey is the maximum length, in bytes, of an encrypted secret key: 32 bytes and what
// a cipher adds.
const maxSealedKey = 256

// indexImportFreeAt has the keys for which [quarantineEnds] is true, by the cluster time of that.
const indexImportFreeAt = "import_free_at"

// Imported is the value of an ImportKeys command: for each key, whether it is new or has
// returned. Other keys do not change.
type Imported []bool

// importKeys adds keys that were created outside the cluster. Another validator may sign with
// them, so they are quarantined until an operator confirms that it is stopped. Known keys do
// not change, so repeating is safe.
func (w *entryTxn) importKeys(c *fsmpb.ImportKeys) Result {
	pool, refusal := w.requirePool(c.GetPool())
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	for i, k := range c.GetKeys() {
		if len(k.GetPubkey()) != PubkeyLength || len(k.GetSealed()) == 0 || len(k.GetSealed()) > maxSealedKey {
			return Result{Refusal: refuseImportedKeyInvalid(i, len(k.GetPubkey()), len(k.GetSealed()))}
		}
		if r := w.checkCiphertext(k.GetSealed()); r != nil {
			return Result{Refusal: r}
		}
	}
	fresh := make(Imported, len(c.GetKeys()))
	for i, k := range c.GetKeys() {
		if old := w.key(k.GetPubkey()); old != nil {
			fresh[i] = w.returnKey(old, k.GetSealed(), pool.GetId())
			continue
		}
		fresh[i] = true
		w.putKey(&fsmpb.Key{
			Pubkey: k.GetPubkey(), State: fsmpb.KeyState_KEY_STATE_RESTING, Ordinal: w.nextOrdinal(),
			Fence: w.nextFence(), Imported: true, Sealed: k.GetSealed(), DepositCheck: w.firstDepositCheck(), Origin: pool.GetId() << termsBits,
		})
		w.count(pool.GetId(), 1)
		w.record("key.import", hexName(k.GetPubkey()), "")
	}
	return Result{Value: fresh}
}

// IsImportedOrAdopted reports whether the key came with its deposit. The cluster never makes
// one for it.
func IsImportedOrAdopted(k *fsmpb.Key) bool { return k.GetImported() || k.GetAdopted() != nil }

// IsFromOutside reports whether the key was imported, adopted, has returned after its retirement, or is in quarantine because
// it ran elsewhere. Only an operator knows whether another validator uses it.
func IsFromOutside(k *fsmpb.Key) bool {
	return IsImportedOrAdopted(k) || k.GetReturned() || k.GetProof().GetRanElsewhere()
}

// IsQuarantinedWithoutPod reports whether the key is quarantined without an allocation: since
// its import or adoption, or since a restore.
func IsQuarantinedWithoutPod(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING && k.GetHolder() == nil
}

// QuarantinedWithoutPod iterates over these keys ([IsQuarantinedWithoutPod]), oldest first.
func (v *View) QuarantinedWithoutPod() iter.Seq[*fsmpb.Key] {
	return rows[*fsmpb.Key](v.txn, tableKeys, indexAlone)
}

// IsQuarantinedSinceImport reports whether the key is quarantined since its import or
// adoption.
func IsQuarantinedSinceImport(k *fsmpb.Key) bool {
	return IsQuarantinedWithoutPod(k) && IsFromOutside(k) && !k.GetRestored()
}

// quarantineEnds reports whether the quarantine ends at the key's free_at_ms.
func quarantineEnds(k *fsmpb.Key) bool {
	return IsQuarantinedWithoutPod(k) && k.GetProof() != nil && !WaitsForDeposit(k) && !IsUnplaced(k)
}

// confirmStopped ends the quarantine since an import or adoption, once wait_ms of cluster time
// have passed. The first proof counts, except as [replacesProof] says. Keys in an allocation are
// released with [fsmpb.Release].
func (w *entryTxn) confirmStopped(c *fsmpb.ConfirmStopped) Result {
	if c.GetProof().GetKind() != fsmpb.Proof_KIND_OPERATOR {
		return Result{Refusal: refuseKeyProofInvalid(c.GetProof().GetKind())}
	}
	old := w.key(c.GetPubkey())
	switch {
	case !IsFromOutside(old):
		return Result{Refusal: refuseKeyNotImported(hexName(c.GetPubkey()))}
	case old.GetFence() != c.GetFence():
		return Result{Refusal: refuseKeyFenceOutdated(c.GetFence(), hexName(c.GetPubkey()), old.GetFence())}
	case old.GetHolder() != nil:
		return Result{Refusal: refuseKeyAllocated(hexName(c.GetPubkey()), podName(old.GetHolder()))}
	case old.GetRestored() && old.GetProof() == nil:
		return Result{Refusal: refuseKeyRestored(hexName(c.GetPubkey()))}
	case !IsQuarantinedSinceImport(old) || old.GetProof() != nil && !replacesProof(c, old):
		return Result{}
	}
	k := copyKey(old)
	k.Proof = c.GetProof()
	k.FreeAtMs = w.meta.GetClusterTimeMs() + min(c.GetWaitMs(), maxWaitMS)
	if w.atLevel(PoolLevel) {
		k.ProvenSecond = w.second()
		k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
		if c.GetCheckChain() {
			k.Proof = withCheck(k.GetProof(), fsmpb.Proof_CHECK_AWAITED, 0)
		}
	}
	if old.GetProof().GetRanElsewhere() {
		k.Proof = proto.CloneOf(k.GetProof())
		k.Proof.RanElsewhere = true
	}
	w.putKey(k)
	w.record("key.proof", hexName(k.GetPubkey()), k.GetProof().GetKind().String()+" by "+k.GetProof().GetBy())
	w.endQuarantinesWithoutPod()
	return Result{}
}

// endQuarantinesWithoutPod frees the keys outside of allocations whose quarantine has ended.
func (w *entryTxn) endQuarantinesWithoutPod() {
	var freed []*fsmpb.Key
	for k := range rows[*fsmpb.Key](w.txn, tableKeys, indexImportFreeAt) {
		if freeAt(k) > w.meta.GetClusterTimeMs() {
			break
		}
		k = copyKey(k)
		if k.GetRestored() {
			k.ProvenWallMs = max(k.GetProvenWallMs(), k.GetProof().GetWallMs())
		}
		k.Proof = nil
		k.FreeAtMs = 0
		k.ProofFence = k.GetFence()
		k.Restored = false
		w.record("key.free", hexName(k.GetPubkey()), "")
		freed = append(freed, k)
	}
	if len(freed) > 0 {
		w.free(freed)
	}
}

// indexDepositCheck has the imported keys whose deposit was not found, by the state of the search.
const indexDepositCheck = "deposit_check"

func lacksDeposit(k *fsmpb.Key) bool {
	return k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
}

func depositCheckKey(k *fsmpb.Key) []byte {
	return append([]byte{byte(k.GetDepositCheck())}, ordinalKey(k)...) //nolint:gosec // there are few states
}

// KeysWithDepositCheck iterates over imported keys whose deposit was not found, oldest first.
func (v *View) KeysWithDepositCheck(check fsmpb.DepositCheck) iter.Seq[*fsmpb.Key] {
	return rows[*fsmpb.Key](v.txn, tableKeys, indexDepositCheck, byte(check)) //nolint:gosec // there are few states
}

// WaitsForDeposit reports whether an imported key stays in quarantine until its deposit is found.
// Its owner may deposit later and run it where it was created.
func WaitsForDeposit(k *fsmpb.Key) bool {
	return lacksDeposit(k) && k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED
}

// firstDepositCheck is the state of a key that is imported now. Only members with deposit settings
// read the chain.
func (w *entryTxn) firstDepositCheck() fsmpb.DepositCheck {
	for m := range lowerBound[*fsmpb.Member](w.txn, tableMembers, nil) {
		if m.GetDepositSettings() != "" && w.atLevel(ExportLevel) {
			return fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
		}
	}
	return fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
}

// observeImports records the search for deposits of imported keys. A deposit that was found stays
// found. Its value is nil.
func (w *entryTxn) observeImports(c *fsmpb.ObserveImports) Result {
	for _, pubkey := range c.GetDeposited() {
		if k := w.key(pubkey); lacksDeposit(k) {
			w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED, "key.deposit-found")
		}
	}
	for _, pubkey := range c.GetMissing() {
		if k := w.key(pubkey); k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING {
			w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING, "key.deposit-missing")
		}
	}
	w.endQuarantinesWithoutPod()
	return Result{}
}

// waiveDeposit ends the wait for an imported key's deposit. Repeating it is safe. Its value is nil.
func (w *entryTxn) waiveDeposit(c *fsmpb.WaiveDeposit) Result {
	k := w.key(c.GetPubkey())
	if !WaitsForDeposit(k) {
		return Result{}
	}
	if k.GetFence() != c.GetFence() {
		return Result{Refusal: refuseKeyFenceOutdated(c.GetFence(), hexName(c.GetPubkey()), k.GetFence())}
	}
	w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED, "key.waive-deposit")
	w.endQuarantinesWithoutPod()
	return Result{}
}

func (w *entryTxn) setDepositCheck(old *fsmpb.Key, check fsmpb.DepositCheck, action string) {
	k := copyKey(old)
	k.DepositCheck = check
	w.putKey(k)
	w.record(action, hexName(k.GetPubkey()), "")
}
