package fsm

import (
	"bytes"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// erasedAfterRestore is the event of a restore whose backup has a secret that was erased since.
const erasedAfterRestore = "restore of an erased secret"

// erasureIncident returns a history in which imported keys leave, are erased and may return,
// between backups that are restored in any order.
func erasureIncident(seed uint64) []step {
	const arrive = "confirm-stopped lead chain-check wait"
	h := newStory(seed, 7)
	h.add("import-new lead "+arrive, "backup import-new lead "+arrive)
	for range 2 {
		h.add("backup", "remote backup", "ask-a backup release wait", "slot")
		h.add("export erase", "export backup erase", "withdraw erase", "erase", "retire erase")
		h.add("slot", "backup", "import backup", "backup import "+arrive+" export backup", "import "+arrive)
		h.add(
			"restore-last", "restore-older", "restore-any", "restore-any restore-any",
			"restore-older restore-last", "backup restore-older restore-last", "recover",
		)
		h.add("confirm wait", "confirm wait import "+arrive)
		h.add("erase", "remote duties", "ask-b", "export")
	}
	h.add("repair")
	return h.steps
}

// withdraw lets the chain pay out the stake of an imported key, and the leader notice that.
func (w *world) withdraw() {
	key := pick(w, w.keys(func(k *fsmpb.Key) bool { return k.GetImported() && w.isInService(k) })).GetPubkey()
	if w.accepts(&fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: RetiredExited}) {
		w.try(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: key, Status: "withdrawal_done"}}})
		w.withdrawn[string(key)] = true
		delete(w.brought, string(key))
	}
}

// erase tries any key. The operator confirms whatever export the cluster shows, if she knows that
// the key has left.
func (w *world) erase() {
	k := pick(w, w.keys(func(k *fsmpb.Key) bool { return !IsErased(k) }))
	key := k.GetPubkey()
	c := &fsmpb.EraseKeys{Pubkeys: [][]byte{key}}
	hasLeft := w.runs(key, outsider)
	if hasLeft {
		c.OpenedExports = []string{k.GetRetiredDetail()}
	}
	if !w.accepts(c) {
		return
	}
	w.forbid(!hasLeft && !w.withdrawn[string(key)], lastCopyErased, "%.4x", key)
	w.serial++
	w.erasedAt[string(key)] = w.serial
}

// checkErasedKeys judges a restore. A secret that was erased after the backup stays erased, unless
// the operator has imported it again. A secret that she has imported again is not lost silently.
func (w *world) checkErasedKeys(b worldBackup, discarded *View) {
	for k := range w.view().Keys(nil) {
		key := k.GetPubkey()
		hadSecret := hasCiphertext(b.view.Key(key))
		erasedSince := w.erasedAt[string(key)] > b.serial
		if erasedSince && hadSecret {
			w.reached[erasedAfterRestore] = true
		}
		w.forbid(erasedSince && !IsErased(k), erasureUndone, "%.4x", key)

		// After a second restore, the backup can be newer than the erasure that the cluster knows.
		erasedBefore := discarded.Erasure(key).GetFence() < b.view.Key(key).GetFence()
		w.forbid(hadSecret && IsErased(k) && erasedBefore && b.view.Key(key).GetReturned(),
			lastCopyErased, "%.4x, by an old erasure", key)

		isKey := func(other []byte) bool { return bytes.Equal(key, other) }
		named := slices.ContainsFunc(w.view().Meta().GetRestore().GetFirstDiscardedImports(), isKey)
		w.forbid(hasCiphertext(discarded.Key(key)) && IsErased(k) && !named, secretUnnamed, "%.4x", key)
	}
	for key := range w.erasedAt {
		w.forbid(w.view().Key([]byte(key)) == nil, erasureUndone, "%.4x is forgotten", key)
	}
}
