package fsm

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// carryErasures keeps the keys that the discarded state had erased retired and without a secret.
// The exception is a key that the backup has imported again after its erasure.
//
// It is only for a backup of the same cluster. In another cluster's backup, the secret may be the
// one with which the key's owner has moved there.
func (w restoreTxn) carryErasures(backup *View, old *entryTxn) {
	retired := newRetirement()
	for erasure := range old.view().Erasures() {
		pubkey := erasure.GetPubkey()
		saved := backup.Key(pubkey)
		importedAgain := saved.GetReturned() && saved.GetFence() > erasure.GetFence()
		known := backup.Erasure(pubkey) != nil && backup.Erasure(pubkey).GetFence() >= erasure.GetFence()
		derived := w.key(pubkey) != nil && !w.key(pubkey).GetImported()
		if importedAgain || known || derived {
			continue
		}
		was := old.key(pubkey)
		if w.key(pubkey) == nil {
			w.addErasedKey(was, old)
		}
		w.retireLike(retired, was)
		if hasCiphertext(saved) && w.follows(restoresNoteAllSecrets) {
			erasure = proto.CloneOf(erasure)
			erasure.Restore = w.meta.GetRestore().GetNumber()
		}
		w.keys().erase(w.key(pubkey), erasure)
		w.record(auditaction.KeyErase, hexName(pubkey), "it was erased before the restore")
		// The erasure shows that the backup's exit was no longer awaited.
		if exit := w.view().SubmittedExit(pubkey); exit != nil {
			mustDelete(w.txn, tableSubmittedExits, exit)
		}
	}
	w.keys().detachRetiredKeys(retired)
}

// carrySeedErasures does for the imported seeds of post-quantum keys what carryErasures does for
// keys. It runs after keepPQKeys, which has added the rows that the backup lacks.
func (w restoreTxn) carrySeedErasures(old *entryTxn) {
	for was := range old.view().PQKeys() {
		saved := w.view().PQKey(was.GetParameter())
		if saved.GetErasureSteps() >= was.GetErasureSteps() {
			continue
		}
		k := proto.CloneOf(saved)
		k.ErasureSteps = was.GetErasureSteps()
		if IsSeedErased(k) && hasSealedSeed(k) {
			k.Sealed = nil
			k.ErasedInRestore = w.meta.GetRestore().GetNumber()
			w.record(auditaction.PQErase, hexName(k.GetPubkey()),
				"key "+hexName(k.GetParameter())+": it was erased before the restore")
		}
		w.pq().putPQKey(k)
	}
}

// KeptErased iterates over the validators whose key or imported seed is erased, although the backup
// of the last restore has it.
func (v *View) KeptErased() iter.Seq[[]byte] {
	number := v.Meta().GetRestore().GetNumber()
	return func(yield func([]byte) bool) {
		isFirst := firstTimes()
		for erasure := range v.Erasures() {
			isKept := number > 0 && erasure.GetRestore() == number
			if isKept && isFirst(erasure.GetPubkey()) && !yield(erasure.GetPubkey()) {
				return
			}
		}
		for k := range v.PQKeys() {
			isKept := IsSeedErased(k) && number > 0 && k.GetErasedInRestore() == number
			if isKept && isFirst(k.GetPubkey()) && !yield(k.GetPubkey()) {
				return
			}
		}
	}
}

// firstTimes returns a function that reports whether it gets a public key for the first time.
func firstTimes() func(pubkey []byte) bool {
	seen := make(map[string]bool)
	return func(pubkey []byte) bool {
		isFirst := !seen[string(pubkey)]
		seen[string(pubkey)] = true
		return isFirst
	}
}

// DiscardedSeeds iterates over the validators that have an imported post-quantum seed in this
// state, and would lose it with the restored one.
func (v *View) DiscardedSeeds(restored *View) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		isFirst := firstTimes()
		for k := range rows(v.txn, tablePQKeys, indexDataKeyVersion) {
			if !HasPQSecret(restored.PQKey(k.GetParameter())) && isFirst(k.GetPubkey()) && !yield(k.GetPubkey()) {
				return
			}
		}
	}
}

// LostSeeds iterates over the validators whose present post-quantum key has lost its seed through a
// restore, and has not been imported since.
func (v *View) LostSeeds() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for k := range v.PQKeys() {
			if !HasPQSecret(k) && !IsSeedErased(k) && !k.GetReplaced() && !yield(k.GetPubkey()) {
				return
			}
		}
	}
}

// addErasedKey adds a key that the backup lacks, so that a further restore still finds its erasure.
// The key counts in the same pools as before, which therefore pay for no key in its place.
func (w restoreTxn) addErasedKey(was *fsmpb.Key, old *entryTxn) {
	k := copyKey(was)
	k.Ordinal = w.nextOrdinal()
	pool, _ := w.samePool(old, PoolID(was))
	k.Origin = pool << termsBits
	w.putKey(k)
	for _, former := range old.pools().poolsThatCount(was) {
		id, _ := w.samePool(old, former)
		if p := poolByID(w.txn, id); p != nil {
			p = copyPool(p)
			p.Counted++
			mustInsert(w.txn, tablePools, p)
		}
	}
}

// retireLike retires a key for the reason that it had in the discarded state, even if the backup
// has another. The reason decides whether an import can bring the key back.
func (w restoreTxn) retireLike(retired *retirement, was *fsmpb.Key) {
	w.keys().retire(retired, w.key(was.GetPubkey()), was.GetRetiredReason(), was.GetRetiredDetail())
	k := copyKey(w.key(was.GetPubkey()))
	k.RetiredReason = was.GetRetiredReason()
	k.RetiredDetail = was.GetRetiredDetail()
	k.FreeAtMs = 0
	w.putKey(k)
}
