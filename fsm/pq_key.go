package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// From the Izar fork on, a validator signs with a post-quantum key. Such a key has one-time leaves,
// and two messages at one leaf weaken it. A key is stored in two steps:
//
//  1. AssignPQKeys or ImportPQKey binds it to its validator, and reserves the leaf of its proof of
//     possession. Only then may its seed leave the cluster, or the leader sign that proof.
//  2. StorePQTrees adds the roots and the proof.
//
// These invariants hold:
//
//   - A key belongs to one validator forever. The proof's message has only the key, the chain and
//     that validator, so signing it again at the same leaf gives the same bytes.
//   - The used leaves only grow, also through a restore (restore_pq.go).
//   - A validator has at most one key that is not replaced. A key that was requested is replaced only
//     by the one that the chain has for the validator.
//   - An account and a generation have one key, so no seed is used with two sizes.

const (
	// PQScheme is the version of the signature scheme that this program builds.
	PQScheme = 1
	// MaxPQBatch is the maximum number of validators in one command.
	MaxPQBatch = 256
	// otherAccounts is the first account of the keys that have no low index in the seed.
	otherAccounts = 1 << 30
	// proofLeaves is the number of low leaves that no duty uses (ERC-8570).
	proofLeaves = 1<<15 - 1<<10
	// maxLeafRanges keeps a row small. Further ranges are joined, which only marks more leaves.
	maxLeafRanges = 1024

	parameterLength = 20
	pqKeyLength     = 40
	pqProofLength   = 2264
	fullHeight      = 32
	hashLength      = 32
)

const (
	// indexOfValidator has the post-quantum keys by validator, the replaced ones last.
	indexOfValidator = "validator"
	// indexAccount has the derived post-quantum keys by chain, account and generation.
	indexAccount = "account"
)

func pqKeyOfValidatorID(k *fsmpb.PQKey) []byte {
	if k.GetReplaced() {
		return slices.Concat(k.GetPubkey(), []byte{1}, k.GetParameter())
	}
	return slices.Concat(k.GetPubkey(), []byte{0}, k.GetParameter())
}

func accountID(chainID uint64, a *fsmpb.PQAccount) []byte {
	return slices.Concat(orderKey(chainID), orderKey(a.GetNumber()), orderKey(a.GetGeneration()))
}

func isDerivedPQKey(k *fsmpb.PQKey) bool { return k.GetAccount() != nil }

func hasSealedSeed(k *fsmpb.PQKey) bool { return len(k.GetSealed()) > 0 }

// HasPQSecret reports whether the cluster can derive or decrypt the key's account seed. The key may
// be nil.
func HasPQSecret(k *fsmpb.PQKey) bool { return isDerivedPQKey(k) || hasSealedSeed(k) }

// PQAccountOf returns the ERC-8517 account of a validator. It needs no counter, so no restore can
// give an account twice. A key that is not at a low index of the seed has none until the beacon
// chain has given it a validator index.
func PQAccountOf(k *fsmpb.Key) (account uint64, known bool) {
	if !k.GetImported() && k.GetIndex() < otherAccounts {
		return k.GetIndex(), true
	}
	return PQAccountByValidatorIndex(k)
}

// PQAccountByValidatorIndex returns the account that a validator has in a cluster that imported it.
// A cluster that later finds the validator in its seed must still find that key.
func PQAccountByValidatorIndex(k *fsmpb.Key) (account uint64, known bool) {
	return otherAccounts + k.GetValidatorIndex(), k.GetValidatorStatus() != "" && k.GetValidatorIndex() < otherAccounts
}

// PQKeyOf returns the present post-quantum key of a validator, or nil.
func (v *View) PQKeyOf(pubkey []byte) *fsmpb.PQKey {
	return firstWithPrefix(v.txn, tablePQKeys, indexOfValidator, append(slices.Clip(pubkey), 0))
}

// PQKeysOf iterates over a validator's present post-quantum key, and then over those that it had.
func (v *View) PQKeysOf(pubkey []byte) iter.Seq[*fsmpb.PQKey] {
	return rows(v.txn, tablePQKeys, indexOfValidator, pubkey...)
}

// PQKey returns the post-quantum key whose public key begins with the first 20 of these bytes, or
// nil.
func (v *View) PQKey(publicKey []byte) *fsmpb.PQKey {
	return rowByID(v.txn, tablePQKeys, publicKey[:min(len(publicKey), parameterLength)])
}

// PQKeyAt returns the key that was derived at an account and generation, or nil.
func (v *View) PQKeyAt(chainID uint64, a *fsmpb.PQAccount) *fsmpb.PQKey {
	return firstWithPrefix(v.txn, tablePQKeys, indexAccount, accountID(chainID, a))
}

// PQKeys iterates over all post-quantum keys, also the replaced ones.
func (v *View) PQKeys() iter.Seq[*fsmpb.PQKey] { return rowsFrom(v.txn, tablePQKeys, nil) }

// WatchPQ watches the post-quantum keys and requests.
func (v *View) WatchPQ() Changes { return v.watch(tablePQKeys, tablePQValidators, tablePQChain) }

// WatchPQKeys watches the post-quantum keys.
func (v *View) WatchPQKeys() Changes { return v.watch(tablePQKeys) }

// assignKeys gives validators derived keys, and records the disclosure of their seeds. Repeating it
// only records that again.
func (w pqTxn) assignKeys(c *fsmpb.AssignPQKeys) Result {
	if refusal := checkBatch(c.GetKeys(), (*fsmpb.PQKey).GetPubkey); refusal != nil {
		return Result{Refusal: refusal}
	}
	parameters := make(map[string]bool)
	for _, k := range c.GetKeys() {
		if refusal := cmp.Or(w.checkNewKey(k), w.checkAccount(k)); refusal != nil {
			return Result{Refusal: refusal}
		}
		if parameters[string(k.GetParameter())] {
			return Result{Refusal: refusePQInvalid(hexName(k.GetPubkey()))}
		}
		parameters[string(k.GetParameter())] = true
	}
	for _, k := range c.GetKeys() {
		stored := w.knownOrNew(k, 0)
		// The same key may have been imported, and then lost its seed.
		stored.Account = k.GetAccount()
		w.makePresent(stored)
		w.record(auditaction.PQDisclose, hexName(k.GetPubkey()),
			fmt.Sprintf("account %d, generation %d", k.GetAccount().GetNumber(), k.GetAccount().GetGeneration()))
	}
	w.countGraveChange(gravePQDisclosure)
	return Result{}
}

// checkBatch refuses a list that is empty, too long, or has a validator twice.
func checkBatch[T any](list []T, pubkeyOf func(T) []byte) *Refusal {
	if len(list) == 0 || len(list) > MaxPQBatch {
		return refusePQCountInvalid(len(list), MaxPQBatch)
	}
	seen := make(map[string]bool, len(list))
	for _, entry := range list {
		pubkey := pubkeyOf(entry)
		if len(pubkey) != PubkeyLength || seen[string(pubkey)] {
			return refusePQInvalid(hexName(pubkey[:min(len(pubkey), PubkeyLength)]))
		}
		seen[string(pubkey)] = true
	}
	return nil
}

// checkNewKey refuses a key that cannot become its validator's present one.
func (w pqTxn) checkNewKey(k *fsmpb.PQKey) *Refusal {
	validator := w.key(k.GetPubkey())
	if validator == nil {
		return refuseKeyUnknown(truncate(hexName(k.GetPubkey())))
	}
	name := hexName(k.GetPubkey())
	hasSize := k.GetLogLeaves() > 0 && k.GetLogLeaves() <= fullHeight && k.GetLogSlots() <= fullHeight
	if len(k.GetParameter()) != parameterLength || k.GetScheme() != PQScheme || k.GetChainId() == 0 || !hasSize {
		return refusePQInvalid(name)
	}
	known := w.view().PQKey(k.GetParameter())
	switch {
	case known == nil:
	case !bytes.Equal(known.GetPubkey(), k.GetPubkey()):
		return refusePQKeyOfOther(name, hexName(known.GetPubkey()))
	case known.GetChainId() != k.GetChainId(), known.GetLogSlots() != k.GetLogSlots():
		return refusePQInvalid(name)
	}
	present := w.view().PQKeyOf(k.GetPubkey())
	isKept := present.GetRequested() || w.isOnChain(present)
	if present != known && isKept && !w.isOnChain(k) {
		return refusePQKeyInUse(name)
	}
	return nil
}

// isOnChain reports whether the chain's latest word about the validator is a request with this key.
func (w pqTxn) isOnChain(k *fsmpb.PQKey) bool {
	onChain := PQRequestOnChain(w.view().PQValidator(k.GetPubkey()))
	return k != nil && bytes.HasPrefix(onChain.GetPublicKey(), k.GetParameter())
}

func (w pqTxn) checkAccount(k *fsmpb.PQKey) *Refusal {
	name := hexName(k.GetPubkey())
	a := k.GetAccount()
	expected, isKnown := PQAccountOf(w.key(k.GetPubkey()))
	former, hasFormer := PQAccountByValidatorIndex(w.key(k.GetPubkey()))
	isFormer := hasFormer && a.GetNumber() == former && (w.isOnChain(k) || w.view().PQKey(k.GetParameter()) != nil)
	other := w.view().PQKeyAt(k.GetChainId(), a)
	switch {
	case a == nil || !isKnown:
		return refusePQInvalid(name)
	case a.GetNumber() != expected && !isFormer:
		return refusePQAccountWrong(name, a.GetNumber(), expected)
	case other != nil && !bytes.Equal(other.GetParameter(), k.GetParameter()):
		return refusePQAccountTaken(name, a.GetNumber(), a.GetGeneration())
	}
	return nil
}

// knownOrNew returns a copy of the key's row, or a new row whose proof has this leaf.
func (w pqTxn) knownOrNew(k *fsmpb.PQKey, proofLeaf uint32) *fsmpb.PQKey {
	if known := w.view().PQKey(k.GetParameter()); known != nil {
		return proto.CloneOf(known)
	}
	return &fsmpb.PQKey{
		Parameter: k.GetParameter(), Pubkey: k.GetPubkey(), Scheme: k.GetScheme(), ChainId: k.GetChainId(),
		LogLeaves: k.GetLogLeaves(), LogSlots: k.GetLogSlots(),
		ProofLeaf: proofLeaf, UsedLeaves: []*fsmpb.LeafRange{{First: proofLeaf, Last: proofLeaf}},
	}
}

// makePresent stores a key, which replaces any other key of its validator.
func (w pqTxn) makePresent(k *fsmpb.PQKey) {
	if old := w.view().PQKeyOf(k.GetPubkey()); old != nil {
		old = proto.CloneOf(old)
		old.Replaced = true
		w.putPQKey(old)
	}
	k.Replaced = false
	w.putPQKey(k)
}

func (w pqTxn) putPQKey(k *fsmpb.PQKey) {
	w.seal().countCiphertext(w.view().PQKey(k.GetParameter()).GetSealed(), k.GetSealed())
	mustInsert(w.txn, tablePQKeys, k)
}

// importKey stores a key from elsewhere. If the key is known, it adds the used leaves, and the seed
// if that is missing.
func (w pqTxn) importKey(c *fsmpb.ImportPQKey) Result {
	k := c.GetKey()
	if refusal := cmp.Or(w.checkNewKey(k), w.seal().checkCiphertext(k.GetSealed())); refusal != nil {
		return Result{Refusal: refusal}
	}
	name := hexName(k.GetPubkey())
	isReversed := func(r *fsmpb.LeafRange) bool { return r.GetFirst() > r.GetLast() }
	if !hasSealedSeed(k) || slices.ContainsFunc(k.GetUsedLeaves(), isReversed) {
		return Result{Refusal: refusePQInvalid(name)}
	}
	leaf, hasLeaf := k.GetProofLeaf(), true
	if !c.GetHasProof() {
		leaf, hasLeaf = firstUnusedLeaf(k.GetUsedLeaves(), w.view().PQKey(k.GetParameter()))
	}
	stored := w.knownOrNew(k, leaf)
	if stored.GetTrees() == nil {
		if !hasLeaf {
			return Result{Refusal: refusePQLeavesUsed(name)}
		}
		// No proof has left the cluster, but the leaf that was reserved may have signed elsewhere.
		stored.ProofLeaf = leaf
	}
	proofLeaf := &fsmpb.LeafRange{First: stored.GetProofLeaf(), Last: stored.GetProofLeaf()}
	stored.UsedLeaves = mergeLeaves(stored.GetUsedLeaves(), k.GetUsedLeaves(), []*fsmpb.LeafRange{proofLeaf})
	raiseBase(stored, w.view().PQKey(k.GetParameter()) != nil, c.GetSlot())
	// The history has returned, so it is complete again.
	stored.ExportId, stored.Left, stored.StayedAway = "", false, false
	if !HasPQSecret(stored) {
		stored.Sealed = k.GetSealed()
		stored.ErasureSteps += stored.GetErasureSteps() % 2
	}
	if !proto.Equal(stored, w.view().PQKeyOf(k.GetPubkey())) {
		w.makePresent(stored)
		w.record(auditaction.PQImport, name, "key "+hexName(k.GetParameter()))
	}
	return Result{}
}

// firstUnusedLeaf returns the leaf for the proof of an imported key with this history. The key's row
// may be nil, and its reserved leaf stays if the history does not have it.
func firstUnusedLeaf(history []*fsmpb.LeafRange, known *fsmpb.PQKey) (leaf uint32, exists bool) {
	if known != nil && !HasLeaf(history, known.GetProofLeaf()) {
		return known.GetProofLeaf(), true
	}
	used := mergeLeaves(history, known.GetUsedLeaves())
	if !HasLeaf(used, 0) {
		return 0, true
	}
	return used[0].GetLast() + 1, used[0].GetLast() < proofLeaves-1
}

// HasLeaf reports whether one of the ranges has the leaf.
func HasLeaf(ranges []*fsmpb.LeafRange, leaf uint32) bool {
	return slices.ContainsFunc(
		ranges,
		func(r *fsmpb.LeafRange) bool { return r.GetFirst() <= leaf && leaf <= r.GetLast() },
	)
}

// mergeLeaves returns new ascending ranges that do not touch, with all leaves of the lists.
func mergeLeaves(lists ...[]*fsmpb.LeafRange) (merged []*fsmpb.LeafRange) {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b *fsmpb.LeafRange) int { return cmp.Compare(a.GetFirst(), b.GetFirst()) })
	for _, r := range all {
		n := len(merged)
		if n == 0 || (n < maxLeafRanges && uint64(r.GetFirst()) > uint64(merged[n-1].GetLast())+1) {
			merged = append(merged, &fsmpb.LeafRange{First: r.GetFirst(), Last: r.GetLast()})
			continue
		}
		merged[n-1].Last = max(merged[n-1].GetLast(), r.GetLast())
	}
	return merged
}

// storeTrees completes a key. Building is deterministic, so a repeat has the same trees.
func (w pqTxn) storeTrees(c *fsmpb.StorePQTrees) Result {
	t := c.GetTrees()
	k := w.view().PQKey(t.GetPublicKey())
	if k == nil {
		return Result{Refusal: refusePQKeyUnassigned(truncate(hexName(t.GetPublicKey())))}
	}
	name := hexName(k.GetPubkey())
	hasRoots := len(t.GetPublicKey()) == pqKeyLength && len(t.GetVrfRoot()) == pqKeyLength
	hasHashes := len(t.GetXmssCacheSha256()) == hashLength && len(t.GetVrfCacheSha256()) == hashLength
	old := k.GetTrees()
	isSame := bytes.Equal(old.GetPublicKey(), t.GetPublicKey()) && bytes.Equal(old.GetVrfRoot(), t.GetVrfRoot())
	switch {
	case !hasRoots || !hasHashes || len(t.GetProof()) != pqProofLength:
		return Result{Refusal: refusePQInvalid(name)}
	case old != nil && !isSame:
		return Result{Refusal: refusePQTreesDiffer(name)}
	case old != nil:
		return Result{}
	case ProofLeaf(t.GetProof()) != k.GetProofLeaf():
		// An import has chosen another leaf since the leader signed.
		return Result{Refusal: refusePQKeyUnassigned(hexName(t.GetPublicKey()))}
	}
	k = proto.CloneOf(k)
	k.Trees = t
	w.putPQKey(k)
	w.record(auditaction.PQStore, name, "key "+hexName(t.GetPublicKey()))
	return Result{}
}

// ProofLeaf returns the leaf that has signed a proof of possession.
func ProofLeaf(proof []byte) uint32 { return binary.BigEndian.Uint32(proof) }

func (c *invariantChecker) checkPQKeys() {
	present := make(map[string]bool)
	for k := range c.view.PQKeys() {
		if !k.GetReplaced() && present[string(k.GetPubkey())] {
			c.failf("validator %x has two post-quantum keys", k.GetPubkey())
		}
		present[string(k.GetPubkey())] = present[string(k.GetPubkey())] || !k.GetReplaced()
		proofFits := k.GetTrees() == nil || ProofLeaf(k.GetTrees().GetProof()) == k.GetProofLeaf()
		if !HasLeaf(k.GetUsedLeaves(), k.GetProofLeaf()) || !proofFits {
			c.failf("the proof of post-quantum key %x is not at a used leaf", k.GetParameter())
		}
	}
}
