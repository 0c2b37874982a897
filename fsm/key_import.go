package fsm

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// maxEncryptedKeyBytes is the maximum length, in bytes, of an encrypted secret key. It leaves room
// for the 32 bytes of the key and the overhead of the cipher.
const maxEncryptedKeyBytes = 256

// indexKeyFreeAt orders quarantined keys by the cluster time at which they become free. It has only
// the keys for which [quarantineEnds] is true.
const indexKeyFreeAt = "import_free_at"

// Imported is the result of an ImportKeys command, with one element for each key. The element is
// true if the key was added or brought back from retirement, and false if the key was left
// unchanged.
type Imported []bool

// importKeys adds keys that were created outside the cluster. Another validator client may be
// signing with them, so they are quarantined until an operator confirms that this client is
// stopped. A key that already exists changes only if [View.CanReturn] is true, so repeating the
// command is safe.
func (w keyTxn) importKeys(c *fsmpb.ImportKeys) Result {
	pool, refusal := w.pools().requirePool(c.GetPool())
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	poolFor := func(old *fsmpb.Key) uint32 {
		if c.GetPool() == "" && w.follows(keysReturnToTheirPool) {
			return PoolID(old)
		}
		return pool.GetId()
	}
	for i, k := range c.GetKeys() {
		if len(k.GetPubkey()) != PubkeyLength || len(k.GetSealed()) == 0 || len(k.GetSealed()) > maxEncryptedKeyBytes {
			return Result{Refusal: refuseImportedKeyInvalid(i, len(k.GetPubkey()), len(k.GetSealed()))}
		}
		if r := w.seal().checkCiphertext(k.GetSealed()); r != nil {
			return Result{Refusal: r}
		}
		if old := w.key(k.GetPubkey()); w.canReimport(old) && poolByID(w.txn, poolFor(old)).GetDeleted() {
			return Result{Refusal: refuseFormerPoolDeleted(hexName(k.GetPubkey()), w.view().PoolOf(old))}
		}
	}
	check := w.firstDepositCheck()
	if c.GetReadsChain() && w.follows(allImportsNeedADeposit) {
		check = fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
	}
	fresh := make(Imported, len(c.GetKeys()))
	for i, k := range c.GetKeys() {
		if old := w.key(k.GetPubkey()); old != nil {
			fresh[i] = w.reimportRetiredKey(old, k.GetSealed(), poolFor(old), check, auditaction.KeyImport)
			continue
		}
		fresh[i] = true
		w.putKey(&fsmpb.Key{
			Pubkey:       k.GetPubkey(),
			State:        fsmpb.KeyState_KEY_STATE_RESTING,
			Ordinal:      w.nextOrdinal(),
			Fence:        w.nextFence(),
			Imported:     true,
			Sealed:       k.GetSealed(),
			DepositCheck: check,
			Origin:       pool.GetId() << termsBits,
		})
		w.restores().endCarriedPause(k.GetPubkey())
		w.pools().addToPoolCount(pool.GetId(), 1)
		w.record(auditaction.KeyImport, hexName(k.GetPubkey()), "")
	}
	return Result{Value: fresh}
}

// IsImportedOrAdopted reports whether the key was imported or adopted. An adopted key is derived
// from the seed, but its deposit was discovered on the chain. The cluster never plans a deposit for
// either kind of key.
func IsImportedOrAdopted(k *fsmpb.Key) bool { return k.GetImported() || k.GetAdopted() != nil }

// IsFromOutside reports whether a validator client outside the cluster may have the key. That
// applies to a key that was imported, was found with an existing deposit, has returned from
// retirement, or is in quarantine because it ran elsewhere. Only an operator can know whether such
// a client still uses the key.
func IsFromOutside(k *fsmpb.Key) bool {
	return IsImportedOrAdopted(k) || k.GetReturned() || k.GetProof().GetRanElsewhere()
}

// IsQuarantinedWithoutPod reports whether the key is in quarantine and belongs to no pod's
// allocation. That happens after a restore, and to keys that may be in use outside the cluster (see
// [IsFromOutside]).
func IsQuarantinedWithoutPod(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING && k.GetHolder() == nil
}

// QuarantinedWithoutPod iterates over the quarantined keys that belong to no pod's allocation,
// oldest first.
func (v *View) QuarantinedWithoutPod() iter.Seq[*fsmpb.Key] {
	return rows(v.txn, tableKeys, indexWithoutPod)
}

// IsQuarantinedSinceImport reports whether the key is in quarantine because it may be in use
// outside the cluster (see [IsFromOutside]). It is false for a quarantine caused by a pod or a
// restore.
func IsQuarantinedSinceImport(k *fsmpb.Key) bool {
	return IsQuarantinedWithoutPod(k) && IsFromOutside(k) && !k.GetRestored()
}

// quarantineEnds reports whether a quarantined key only has to wait until the time [freeAt] to
// become free. It applies only to keys outside any pod's allocation. There must be proof that the
// key's last user has stopped. The result is false while the key waits for its deposit to be found,
// or for an admin to choose its pool.
func quarantineEnds(k *fsmpb.Key) bool {
	return IsQuarantinedWithoutPod(k) && k.GetProof() != nil && !WaitsForDeposit(k) && !IsUnplaced(k)
}

// confirmStopped records an operator's confirmation that no validator outside the cluster uses a
// quarantined key. The quarantine then ends after c.WaitMs of cluster time. A second confirmation
// is ignored unless [replacesProof] accepts it. Keys in an allocation need a [fsmpb.Release]
// instead.
func (w keyTxn) confirmStopped(c *fsmpb.ConfirmStopped) Result {
	if c.GetProof().GetKind() != fsmpb.Proof_KIND_OPERATOR {
		return Result{Refusal: refuseKeyProofInvalid(c.GetProof().GetKind())}
	}
	old := w.key(c.GetPubkey())
	alreadyConfirmed := old.GetProof() != nil && !replacesProof(c, old)
	switch {
	case !IsFromOutside(old):
		return Result{Refusal: refuseKeyNotImported(hexName(c.GetPubkey()))}
	case old.GetFence() != c.GetFence():
		return Result{Refusal: refuseKeyFenceOutdated(c.GetFence(), hexName(c.GetPubkey()), old.GetFence())}
	case old.GetHolder() != nil:
		return Result{Refusal: refuseKeyAllocated(hexName(c.GetPubkey()), old.GetHolder().FullName())}
	case old.GetRestored() && old.GetProof() == nil:
		return Result{Refusal: refuseKeyRestored(hexName(c.GetPubkey()))}
	case !IsQuarantinedSinceImport(old) || alreadyConfirmed:
		return Result{}
	}
	k := copyKey(old)
	k.Proof = c.GetProof()
	k.FreeAtMs = w.meta.GetClusterTimeMs() + min(c.GetWaitMs(), maxWaitMS)
	if w.follows(proofsAreDated) {
		k.ProvenSecond = w.clusterSecond()
		k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
		if c.GetCheckChain() {
			k.Proof = withActivityCheck(k.GetProof(), fsmpb.Proof_CHECK_AWAITED, 0)
		}
	}
	if old.GetProof().GetRanElsewhere() {
		k.Proof = proto.CloneOf(k.GetProof())
		k.Proof.RanElsewhere = true
	}
	w.putKey(k)
	w.signing().dropSourceBound(k.GetPubkey())
	w.record(auditaction.KeyProof, hexName(k.GetPubkey()), k.GetProof().GetKind().String()+" by "+k.GetProof().GetBy())
	w.endQuarantinesWithoutPod()
	return Result{}
}

// endQuarantinesWithoutPod frees the keys that have no allocation and whose quarantine has ended.
func (w keyTxn) endQuarantinesWithoutPod() {
	var freed []*fsmpb.Key
	for k := range rows(w.txn, tableKeys, indexKeyFreeAt) {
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
		w.record(auditaction.KeyFree, hexName(k.GetPubkey()), "")
		freed = append(freed, k)
	}
	if len(freed) > 0 {
		w.free(freed)
	}
}

// indexDepositCheck has the imported keys whose deposit was not found, grouped by their
// DepositCheck field (pending, missing or waived).
const indexDepositCheck = "deposit_check"

func lacksDeposit(k *fsmpb.Key) bool {
	return k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
}

func depositCheckKey(k *fsmpb.Key) []byte {
	return append([]byte{byte(k.GetDepositCheck())}, ordinalKey(k)...) //nolint:gosec // there are few states
}

// KeysWithDepositCheck iterates over imported keys whose deposit was not found, oldest first.
func (v *View) KeysWithDepositCheck(check fsmpb.DepositCheck) iter.Seq[*fsmpb.Key] {
	return rows(v.txn, tableKeys, indexDepositCheck, byte(check)) //nolint:gosec // there are few states
}

// WaitsForDeposit reports whether an imported key must stay in quarantine because its deposit has
// not been found. The owner of such a key could still make the deposit and start the validator
// outside the cluster. If a pod had the key by then, both would sign with it.
func WaitsForDeposit(k *fsmpb.Key) bool {
	return lacksDeposit(k) && k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED
}

// firstDepositCheck returns the initial state of the search for an imported key's deposit. The
// search is pending if some member has deposit settings, because such a member reads the chain.
func (w keyTxn) firstDepositCheck() fsmpb.DepositCheck {
	for m := range rowsFrom(w.txn, tableMembers, nil) {
		if m.GetDepositSettings() != "" && w.follows(importsNeedADeposit) {
			return fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
		}
	}
	return fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
}

// observeImports records the result of the search for the deposits of imported keys. Once a deposit
// was found, a later report that it is missing is ignored.
func (w keyTxn) observeImports(c *fsmpb.ObserveImports) Result {
	for _, pubkey := range c.GetDeposited() {
		if k := w.key(pubkey); lacksDeposit(k) {
			w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED, auditaction.KeyDepositFound)
		}
	}
	for _, pubkey := range c.GetMissing() {
		if k := w.key(pubkey); k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING {
			w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING, auditaction.KeyDepositMissing)
		}
	}
	w.endQuarantinesWithoutPod()
	return Result{}
}

// waiveDeposit allows an imported key to leave quarantine although its deposit was not found.
// Repeating the command is safe.
func (w keyTxn) waiveDeposit(c *fsmpb.WaiveDeposit) Result {
	k := w.key(c.GetPubkey())
	if !WaitsForDeposit(k) {
		return Result{}
	}
	if k.GetFence() != c.GetFence() {
		return Result{Refusal: refuseKeyFenceOutdated(c.GetFence(), hexName(c.GetPubkey()), k.GetFence())}
	}
	w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED, auditaction.KeyWaiveDeposit)
	w.endQuarantinesWithoutPod()
	return Result{}
}

func (w keyTxn) setDepositCheck(old *fsmpb.Key, check fsmpb.DepositCheck, action auditaction.Action) {
	k := copyKey(old)
	k.DepositCheck = check
	w.putKey(k)
	w.record(action, hexName(k.GetPubkey()), "")
}
