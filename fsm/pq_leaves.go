package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A validator client counts its leaves upward in a local file, which dies with its pod. So each
// disclosure of a post-quantum key names a first leaf, which depends only on the key and the slot:
//
//	first leaf = base + 16 × slot
//
// A client signs at most four messages in a slot, so it falls further behind that line with
// every slot. The next holder, who gets the key only after a proof that this one has stopped,
// therefore begins above all that it has used. That holds even if a restore has forgotten every
// disclosure, provided that the slots were right. The API compares clocks for that reason.
//
// These invariants hold:
//
//   - A disclosure marks all leaves up to the end of its slot as used, and a pod gets no leaf that
//     is marked. So two disclosures never share a slot.
//   - Nor does a pod get a leaf that the last one can have reached, by the cluster time since. So
//     even if all clocks are wrong, only a restore that forgets a disclosure can repeat a leaf.
//   - The base clears the history with which the key was imported. It does not depend on the time
//     of the import, so importing the same files into another cluster gives the same line.

const (
	// firstDutyLeaf is the default base. ERC-8570 keeps the leaves below it for other messages.
	firstDutyLeaf = 1 << 15
	leavesPerSlot = 16
	// maxSignedPerSlot is far above what a client needs, which is about one leaf in an epoch.
	maxSignedPerSlot = 4
	// leavesPerEpoch is the size of an epoch's group in ERC-8570, which no client follows yet.
	leavesPerEpoch = 16
	// maxLeafWait is how many slots a key's used leaves can be ahead without a wrong clock.
	maxLeafWait = 5
	// maxLeafSlot keeps the arithmetic from overflowing. Every key has ended by then.
	maxLeafSlot = 1 << 32
)

func leafBase(k *fsmpb.PQKey) uint64 { return max(k.GetLeafBase(), firstDutyLeaf) }

func firstLeafAt(k *fsmpb.PQKey, slot uint64) uint64 {
	return leafBase(k) + leavesPerSlot*min(slot, maxLeafSlot)
}

func leafCount(k *fsmpb.PQKey) uint64 { return 1 << k.GetLogLeaves() }

// usedEnd returns the leaf that follows all used ones.
func usedEnd(k *fsmpb.PQKey) uint64 {
	if used := k.GetUsedLeaves(); len(used) > 0 {
		return uint64(used[len(used)-1].GetLast()) + 1
	}
	return 0
}

// slotAbove returns the first slot whose leaves are not below end.
func slotAbove(k *fsmpb.PQKey, end uint64) uint64 {
	return (end - min(end, leafBase(k)) + leavesPerSlot - 1) / leavesPerSlot
}

// firstUnusedSlot returns the first slot whose leaves no holder can have used by now.
func firstUnusedSlot(m *fsmpb.Meta, k *fsmpb.PQKey) uint64 {
	end := usedEnd(k)
	if g := k.GetGrant(); g != nil {
		elapsedMs := uint64(max(0, clusterTimeOf(m)-g.GetClusterTimeMs()))
		// The time can begin and end within a slot.
		slots := min(elapsedMs/max(1, g.GetSlotMs()), maxLeafSlot) + 2
		end = max(end, g.GetFirstLeaf()+maxSignedPerSlot*slots)
	}
	return slotAbove(k, end)
}

func clusterTimeOf(m *fsmpb.Meta) int64 {
	return int64(m.GetClusterTimeMs()) //nolint:gosec // far below the limit
}

func isFarAhead(unusedSlot, present uint64) bool {
	return unusedSlot > min(present, maxLeafSlot)+maxLeafWait
}

// PQKeyEnd returns the first slot in which no pod can get the key, because its leaves or the slots
// of its VRF have run out.
func PQKeyEnd(k *fsmpb.PQKey) uint64 {
	return min((leafCount(k)-min(leafCount(k), leafBase(k)))/leavesPerSlot, 1<<k.GetLogSlots())
}

// raiseBase lets the key's line clear its used leaves. A key that returns from an export keeps its
// base if the line has stayed ahead of its history, or each export would double that base.
func raiseBase(k *fsmpb.PQKey, isKnown bool, slot uint64) {
	if usedEnd(k) > leafBase(k) && (!isKnown || isFarAhead(slotAbove(k, usedEnd(k)), slot)) {
		k.LeafBase = usedEnd(k)
	}
}

// usedBelow returns the key's used leaves, with all below end that any holder may have used. It
// leaves out the later groups of ERC-8570, which a client that follows it needs.
func usedBelow(k *fsmpb.PQKey, t *fsmpb.LeafTime, end uint64) []*fsmpb.LeafRange {
	end = min(end, leafCount(k))
	groups := min(end, firstDutyLeaf+leavesPerEpoch*(min(t.GetEpoch(), maxLeafSlot)+2))
	counted := min(end-1, firstLeafAt(k, t.GetEarliestSlot()))
	//nolint:gosec // a key has at most 2^32 leaves
	return mergeLeaves(k.GetUsedLeaves(), []*fsmpb.LeafRange{
		{Last: uint32(groups - 1)}, {First: uint32(counted), Last: uint32(end - 1)},
	})
}

// PQKeysForPod returns the post-quantum keys with which a validator may have to sign. From Izar on,
// that is only the one that the chain shows.
func (v *View) PQKeysForPod(validator *fsmpb.Key) []*fsmpb.PQKey {
	onChain := v.PQValidator(validator.GetPubkey()).GetIzarKey()
	return slices.DeleteFunc(v.PQKeysToExport(validator.GetPubkey()), func(k *fsmpb.PQKey) bool {
		isOther := onChain != nil && !bytes.Equal(onChain.GetPublicKey(), k.GetTrees().GetPublicKey())
		return k.GetTrees() == nil || isOther || HasExited(validator)
	})
}

// RefusePQKeystore returns why no pod can get a key in the near future, or nil. The pod starts
// without that key, so that its other validators run.
func (v *View) RefusePQKeystore(k *fsmpb.PQKey, slot uint64) *Refusal {
	switch name, unused := hexName(k.GetPubkey()), firstUnusedSlot(v.Meta(), k); {
	case v.MayLackLeaves(k):
		return refusePQLeavesUnknown(name)
	case max(slot, unused) >= PQKeyEnd(k):
		return refusePQKeyEnded(name, PQKeyEnd(k))
	case isFarAhead(unused, slot):
		// The last holder may count on meanwhile.
		wait := (unused - slot) * leavesPerSlot / (leavesPerSlot - maxSignedPerSlot)
		return refusePQLeavesAhead(name, slot+wait, slot)
	}
	return nil
}

// AwaitsLeaves reports whether a pod must wait for a later slot to get its post-quantum keys. The
// allocation may be nil.
func (v *View) AwaitsLeaves(a *fsmpb.Allocation, slot uint64) bool {
	return slices.ContainsFunc(a.GetKeys(), func(pubkey []byte) bool {
		return slices.ContainsFunc(v.PQKeysForPod(v.Key(pubkey)), func(k *fsmpb.PQKey) bool {
			return firstUnusedSlot(v.Meta(), k) > slot && v.RefusePQKeystore(k, slot) == nil
		})
	})
}

// PQDisclosure is a post-quantum key of a pod's validator.
type PQDisclosure struct {
	Key *fsmpb.PQKey
	// Used is the history that the pod must continue. It is nil if Refusal says why the pod does not
	// get the key.
	Used    []*fsmpb.LeafRange
	Refusal *Refusal
}

// discloseKeys gives the pod leaves that nobody has had. A request without a time gets no keys, and
// makes the pod delete those that it has.
func (w pqTxn) discloseKeys(a *fsmpb.Allocation, t *fsmpb.LeafTime) (all []PQDisclosure) {
	view := w.view()
	given := 0
	for _, pubkey := range a.GetKeys() {
		for _, old := range view.PQKeysForPod(w.key(pubkey)) {
			k := proto.CloneOf(old)
			k.Holder = nil
			if t != nil {
				d := PQDisclosure{Key: old, Refusal: view.RefusePQKeystore(old, t.GetSlot())}
				if first := firstLeafAt(old, t.GetSlot()); d.Refusal == nil {
					d.Used = usedBelow(old, t, first)
					k.UsedLeaves = usedBelow(old, t, first+leavesPerSlot)
					k.Holder = a.GetPod()
					k.Grant = &fsmpb.LeafGrant{
						FirstLeaf: first, ClusterTimeMs: clusterTimeOf(w.meta), SlotMs: t.GetSlotMs(),
					}
					given++
				}
				all = append(all, d)
			}
			if !proto.Equal(k, old) {
				w.putPQKey(k)
			}
		}
	}
	if given > 0 {
		w.recordPod(auditaction.PQAllocate, a, fmt.Sprintf("%s with the leaves of slot %d%s",
			plural(given, "key"), t.GetSlot(), w.keys().holderText(a)))
	}
	return all
}

// leavesForExport returns the history with which a key leaves the cluster. An export does not wait
// for its slot, because the key's line ends with it.
func (w pqTxn) leavesForExport(k *fsmpb.PQKey, t *fsmpb.LeafTime) []*fsmpb.LeafRange {
	unused := firstUnusedSlot(w.meta, k)
	wasNeverGiven := unused == 0 && w.meta.GetRestore() == nil
	switch {
	case leafCount(k) <= firstDutyLeaf: // No pod can have had it.
		return k.GetUsedLeaves()
	case t.GetSlot() >= PQKeyEnd(k) && wasNeverGiven: // The line would use up this pruned key.
		return usedBelow(k, t, leafBase(k))
	}
	return usedBelow(k, t, firstLeafAt(k, max(t.GetSlot(), unused)+1))
}
