package fsm

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A post-quantum key leaves the cluster with its validator's export, and only if the caller asks
// for it: a client of 0.12.0 does not. So each key remembers whether the latest export included it,
// and an imported seed is erased only then (key_erase.go).

// IsSeedErased reports whether the key's imported seed was erased, and not imported again.
func IsSeedErased(k *fsmpb.PQKey) bool { return k.GetErasureSteps()%2 == 1 }

func (v *View) hasPQKeyWith(validator *fsmpb.Key, applies func(*fsmpb.PQKey) bool) bool {
	return slices.ContainsFunc(slices.Collect(v.PQKeysOf(validator.GetPubkey())), applies)
}

// PQKeysToExport returns the post-quantum keys that a validator may need elsewhere, and whose seeds
// the cluster has. That is its present key, unless it was only assigned, and any that the chain
// has.
func (v *View) PQKeysToExport(pubkey []byte) (keys []*fsmpb.PQKey) {
	for k := range v.PQKeysOf(pubkey) {
		isInUse := !k.GetReplaced() && (k.GetTrees() != nil || hasSealedSeed(k))
		if HasPQSecret(k) && (isInUse || HasPQRequestWith(v.PQValidator(pubkey), k.GetParameter())) {
			keys = append(keys, k)
		}
	}
	return keys
}

// HasPQRequestWith reports whether the chain shows a request of the validator with the key that
// begins with these 20 bytes. The row may be nil.
func HasPQRequestWith(row *fsmpb.PQValidator, parameter []byte) bool {
	return bytes.HasPrefix(row.GetSent().GetRequest().GetPublicKey(), parameter) ||
		bytes.HasPrefix(row.GetRegistered().GetPublicKey(), parameter) ||
		bytes.HasPrefix(row.GetIzarKey().GetPublicKey(), parameter)
}

// HasUnexportedSeed reports whether the export of a validator has left out a key that is imported or
// requested. An erasure would end the possibility to repeat that export.
func (v *View) HasUnexportedSeed(exported *fsmpb.Key) bool {
	return slices.ContainsFunc(v.PQKeysToExport(exported.GetPubkey()), func(k *fsmpb.PQKey) bool {
		isRequested := k.GetRequested() || HasPQRequestWith(v.PQValidator(k.GetPubkey()), k.GetParameter())
		return (hasSealedSeed(k) || isRequested) && k.GetExportId() != exported.GetRetiredDetail()
	})
}

// MayLackLeaves reports whether the key was exported, and its validator has returned without it.
// The key may have signed at leaves that the cluster does not know.
func (v *View) MayLackLeaves(k *fsmpb.PQKey) bool {
	return k.GetStayedAway() || (k.GetLeft() && !isExported(v.Key(k.GetPubkey())))
}

// ForeseePQImport returns the refusal that an import would get, or nil. It ignores the ciphertext.
func (v *View) ForeseePQImport(c *fsmpb.ImportPQKey) *Refusal {
	k := c.GetKey()
	if refusal := (&entryTxn{txn: v.txn, meta: v.Meta()}).pq().checkNewKey(k); refusal != nil {
		return refusal
	}
	known := v.PQKey(k.GetParameter())
	_, hasLeaf := firstUnusedLeaf(k.GetUsedLeaves(), known)
	if !hasLeaf && !c.GetHasProof() && known.GetTrees() == nil {
		return refusePQLeavesUsed(hexName(k.GetPubkey()))
	}
	return nil
}

// markExported notes which post-quantum keys of a validator the export includes. A repeat without
// them removes the marks, because the attempt that had them may have failed. It runs before the
// validator is retired.
func (w pqTxn) markExported(pubkey []byte, c *fsmpb.ExportKeys) {
	for _, old := range collectRows(w.view().PQKeysOf(pubkey)) {
		k := proto.CloneOf(old)
		k.ExportId, k.StayedAway = "", w.view().MayLackLeaves(old)
		if slices.ContainsFunc(c.GetPqParameters(), func(p []byte) bool { return bytes.Equal(p, k.GetParameter()) }) {
			if old.GetExportId() != c.GetExportId() {
				k.UsedLeaves = w.leavesForExport(old, c.GetLeafTime())
			}
			k.ExportId, k.Left = c.GetExportId(), true
			w.record(auditaction.PQExport, hexName(pubkey),
				"key "+hexName(k.GetParameter())+", export "+k.GetExportId())
		}
		w.putPQKey(k)
	}
}

// eraseSeeds removes the ciphertexts of all post-quantum keys that a validator has had.
func (w pqTxn) eraseSeeds(pubkey []byte, reason string) {
	for _, old := range collectRows(w.view().PQKeysOf(pubkey)) {
		if !hasSealedSeed(old) {
			continue
		}
		k := proto.CloneOf(old)
		k.Sealed = nil
		k.ErasureSteps++
		k.ErasedInRestore = 0
		w.putPQKey(k)
		w.record(auditaction.PQErase, hexName(pubkey), "key "+hexName(k.GetParameter())+": "+reason)
	}
}
