package fsm

import (
	"iter"
	"slices"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An erasure removes the secret of an imported key from the state. The key's row and its signing
// history stay, so an import decides about the key as it did before. These invariants hold:
//
//   - An imported key has either a ciphertext or an erasure, and no other key has an erasure.
//   - An erased key is retired. Only an import, which brings the secret again, ends that.
//   - A secret is erased only if the key's stake is withdrawn, or if an operator has confirmed that
//     the keystore of its latest export was opened.
//
// The imported seeds of a validator's post-quantum keys are erased by the same command and rules,
// even if its BLS key is derived. restore_erasures.go keeps a secret erased when an older backup
// is restored.

// MaxErasedKeys is the maximum number of keys in one EraseKeys command.
const MaxErasedKeys = 1000

// IsErased reports whether the key's secret was erased. The key may be nil.
func IsErased(k *fsmpb.Key) bool { return k.GetImported() && !hasCiphertext(k) }

// IsWithdrawn reports whether the key is retired, and the beacon chain has paid out its stake. The
// reason of the retirement does not show that, because it dates from the exit.
func IsWithdrawn(k *fsmpb.Key) bool {
	return k.GetRetiredReason() != "" && k.GetValidatorStatus() == "withdrawal_done"
}

// Erasure returns the record of a key's erasure, or nil if the key is not erased.
func (v *View) Erasure(pubkey []byte) *fsmpb.Erasure {
	return rowByID(v.txn, tableErasures, pubkey)
}

// Erasures iterates over the records of all erased keys.
func (v *View) Erasures() iter.Seq[*fsmpb.Erasure] {
	return rowsFrom(v.txn, tableErasures, nil)
}

// eraseKeys erases all keys or none. A key that is erased already does not change.
func (w keyTxn) eraseKeys(c *fsmpb.EraseKeys) Result {
	if n := len(c.GetPubkeys()); n == 0 || n > MaxErasedKeys {
		return Result{Refusal: refuseErasureCountInvalid(n, MaxErasedKeys)}
	}
	for _, pubkey := range c.GetPubkeys() {
		if refusal := w.checkErasure(pubkey, c.GetOpenedExports()); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	for _, pubkey := range c.GetPubkeys() {
		k := w.key(pubkey)
		detail := "its stake is withdrawn"
		if !IsWithdrawn(k) {
			detail = "the keystore of export " + k.GetRetiredDetail() + " was confirmed as opened"
		}
		w.pq().eraseSeeds(pubkey, detail)
		if !hasCiphertext(k) {
			continue
		}
		w.erase(k, &fsmpb.Erasure{Pubkey: k.GetPubkey(), WallMs: w.cmd.GetWallMs(), Fence: w.meta.GetFence()})
		w.record(auditaction.KeyErase, hexName(pubkey), detail)
	}
	return Result{}
}

// checkErasure refuses a key whose secret a stake may still need.
func (w keyTxn) checkErasure(pubkey []byte, openedExports []string) *Refusal {
	k := w.key(pubkey)
	name := hexName(pubkey)
	switch {
	case k == nil:
		return refuseKeyUnknown(name)
	case !w.view().HadOwnSecret(k):
		return refuseErasureOfDerived(name)
	case !w.view().HasOwnSecret(k), IsWithdrawn(k):
		return nil
	case w.view().AwaitsExit(k):
		return refuseErasureDuringExit(name)
	case k.GetRetiredReason() == "":
		return refuseErasureOfStaked(name)
	case !isExported(k):
		return refuseErasureOfRetired(name)
	case w.isImportUndone(k):
		// The key was in use here after this export, whose keystore may have been destroyed since.
		return refuseErasureAfterUndoneImport(name)
	case w.view().HasUnexportedSeed(k):
		return refusePQSeedUnexported(name)
	case !slices.Contains(openedExports, k.GetRetiredDetail()):
		return refuseErasureUnconfirmed(name, k.GetRetiredDetail())
	}
	return nil
}

// HasOwnSecret reports whether the cluster has a secret of the validator that an erasure would
// remove: its imported key, or the imported seed of a post-quantum key.
func (v *View) HasOwnSecret(k *fsmpb.Key) bool {
	return hasCiphertext(k) || v.hasPQKeyWith(k, hasSealedSeed)
}

// HadOwnSecret is like [View.HasOwnSecret], but also counts the secrets that are erased.
func (v *View) HadOwnSecret(k *fsmpb.Key) bool {
	return k.GetImported() || v.HasOwnSecret(k) || v.hasPQKeyWith(k, IsSeedErased)
}

// AwaitsExit reports whether the cluster was asked to end the key's validator, and has not seen
// that request take effect.
func (v *View) AwaitsExit(k *fsmpb.Key) bool {
	submitted := v.SubmittedExit(k.GetPubkey()) != nil && !HasExitEpoch(k)
	return submitted || EndsValidator(v.OpenStakeChangeOf(k.GetPubkey()).GetOperation())
}

// isImportUndone reports whether a retired key is retired only because the last restore has undone
// its import.
func (w keyTxn) isImportUndone(k *fsmpb.Key) bool {
	r := w.meta.GetRestore()
	isKey := func(pubkey []byte) bool { return slices.Equal(pubkey, k.GetPubkey()) }
	hasRow := rowByID(w.txn, tableUndoneImports, k.GetPubkey()) != nil
	// A restore before [restoresNoteAllSecrets] has left no rows.
	isListed := hasRow || slices.ContainsFunc(r.GetFirstDiscardedImports(), isKey)
	return k.GetFence() <= r.GetConfirmedFence() && isListed
}

// erase removes the ciphertext of a retired key.
func (w keyTxn) erase(k *fsmpb.Key, erasure *fsmpb.Erasure) {
	k = copyKey(k)
	k.Sealed = nil
	w.putKey(k)
	mustInsert(w.txn, tableErasures, erasure)
}

// endErasure is called when an import has brought a key's secret back.
func (w keyTxn) endErasure(pubkey []byte) {
	if erasure := w.view().Erasure(pubkey); erasure != nil {
		mustDelete(w.txn, tableErasures, erasure)
	}
}

func (c *invariantChecker) checkErasures() {
	for erasure := range c.view.Erasures() {
		k := c.view.Key(erasure.GetPubkey())
		if !IsErased(k) || k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
			c.failf("key %x was erased, but is %v, imported: %t, with a sealed secret of %d bytes",
				erasure.GetPubkey(), k.GetState(), k.GetImported(), len(k.GetSealed()))
		}
	}
}
