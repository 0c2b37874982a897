package fsm

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file chooses the free keys with which a request is granted at once. It uses the terms of
// key_former.go and key_lost.go. A request takes, in this order:
//
//  1. the former keys of its own pod;
//  2. those of other pods, pod by pod, and after each pod's keys that pod's losses;
//  3. unused keys;
//  4. for the remote signer, paused keys, and the losses of pods that have only such keys.
//
// A pod without own keys may be another one under a new name. So step 2 begins with its siblings,
// then with pods that had as many keys as it asks for, then with those that have lost the fewest.
// If the pods of a Deployment restart together, each thus takes over from one of them. While its
// predecessor may still have the keys, it leaves out other pods that have losses.
//
// Unused keys move up in two cases, in which the request is unlikely to come from a renamed pod.
// They precede recent keys for a pod with own keys. And unless they are needed as spare keys, they
// precede the losses of a pod that was released long ago.

// offer is what a request can have at once, besides the free keys that it reserves.
type offer struct {
	keys []*fsmpb.Key
	// losses are taken over from other pods, and lower the request.
	losses []passedLoss
	// lacks is 0 if the offer completes its request. Otherwise the other fields mean nothing.
	lacks int
}

// take adds keys while some are missing, and returns how many.
func (o *offer) take(keys iter.Seq[*fsmpb.Key]) int {
	had := len(o.keys)
	o.keys = appendUpTo(o.keys, had+o.lacks, keys)
	o.lacks -= len(o.keys) - had
	return len(o.keys) - had
}

func (o *offer) takeLosses(h formerHolder) {
	if n := min(h.lost, o.lacks); n > 0 {
		o.losses = append(o.losses, passedLoss{h.pod, uint32(n)}) //nolint:gosec // part of a count
		o.lacks -= n
	}
}

// lazyFormerHolders is [View.formerHolders] for several requests, as long as no key changes.
func (v *View) lazyFormerHolders(pool uint32) func() []formerHolder {
	return sync.OnceValue(func() []formerHolder { return v.formerHolders(pool) })
}

// offerTo chooses the keys for a request.
func (v *View) offerTo(r *fsmpb.Request, formerHolders func() []formerHolder) offer {
	if !podsGetTheirKeysBack.holdsIn(v.Meta()) {
		return v.legacyOfferTo(r)
	}
	p, pool := r.GetPod(), r.GetPool()
	o := offer{lacks: int(r.GetWant() - r.GetReady())}
	hasOwnKeys := o.take(slices.Values(v.ownFormerKeys(r, o.lacks))) > 0 ||
		v.Allocation(p.GetNamespace(), p.GetName()) != nil
	if o.lacks == 0 {
		return o // A restart does not visit the other pods.
	}
	isKept := func(h formerHolder) bool { return keptUntil(h.window, r) > 0 }
	atMost := unusedKeys(v.txn, pool) + pausedFreeKeys(v.txn, pool)
	for _, h := range formerHolders() {
		if !isKept(h) {
			atMost += h.keys + h.lost
		}
	}
	if atMost < o.lacks {
		return o // A request that waits copies nothing.
	}
	holders := slices.DeleteFunc(otherThan(p, formerHolders()), isKept)
	if !hasOwnKeys {
		holders = v.likelyPredecessors(r, holders)
	}
	spares := v.wantedSpares(pool)
	unused := appendUpTo(nil, o.lacks+spares, rows(v.txn, tableKeys, indexUnused, poolKey(pool)...))
	takeUnused := func(keep int) { unused = unused[o.take(slices.Values(unused[:max(0, len(unused)-keep)])):] }
	for _, h := range holders {
		if h.isRecent() && hasOwnKeys {
			takeUnused(0)
		}
		if o.take(v.formerKeys(h.pod, pool, false)) == 0 {
			continue
		}
		if !h.isRecent() && h.lost > 0 {
			takeUnused(spares)
		}
		o.takeLosses(h)
	}
	takeUnused(0)
	if r.GetRemote() {
		o.take(v.pausedUnusedKeys(pool))
		for _, h := range holders {
			o.take(v.formerKeys(h.pod, pool, true))
			if h.keys == 0 {
				o.takeLosses(h)
			}
		}
	}
	return o
}

// likelyPredecessors puts those pods first that the request's pod most likely replaces.
func (v *View) likelyPredecessors(r *fsmpb.Request, holders []formerHolder) []formerHolder {
	p, n := r.GetPod(), int(r.GetWant())
	awaitsSibling := v.awaitsSibling(r)
	hasQuarantine := firstWithPrefix(v.txn, tableAllocations, indexDue, poolKey(r.GetPool())) != nil
	holders = slices.DeleteFunc(holders, func(h formerHolder) bool {
		return h.lost > 0 && !areSiblings(h.pod, p) && (awaitsSibling || (hasQuarantine && !h.isRecent()))
	})
	first := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return -1
		}
		return 1
	}
	slices.SortStableFunc(holders, func(a, b formerHolder) int {
		return cmp.Or(
			first(areSiblings(a.pod, p), areSiblings(b.pod, p)),
			first(a.usable() == n, b.usable() == n),
			cmp.Compare(a.lost, b.lost))
	})
	return holders
}

// awaitsSibling reports whether a sibling's keys are in quarantine, or may be about to be released.
func (v *View) awaitsSibling(r *fsmpb.Request) bool {
	p := r.GetPod()
	prefix := []byte(p.GetNamespace() + "\x00" + deploymentOf(p.GetName()) + "-")
	for a := range rows(v.txn, tableAllocations, indexID, prefix...) {
		if areSiblings(a.GetPod(), p) && a.GetPool() == r.GetPool() && (isDue(a) || isYoung(r, v.Meta())) {
			return true
		}
	}
	return false
}

// predecessorWaitMS is how long after a request its pod's predecessor may still be stopping.
const predecessorWaitMS = 5 * 60 * 1000

func isYoung(r *fsmpb.Request, m *fsmpb.Meta) bool {
	return m.GetClusterTimeMs() < r.GetSinceMs()+predecessorWaitMS
}

// endPredecessorWaits runs after the cluster time has advanced from beforeMS.
func (w keyTxn) endPredecessorWaits(beforeMS uint64) {
	if !w.follows(podsGetTheirKeysBack) {
		return
	}
	for r := range w.view().Requests() {
		if beforeMS < r.GetSinceMs()+predecessorWaitMS && !isYoung(r, w.meta) {
			w.markCoverChanged(r.GetPool())
		}
	}
}

// completingOffer returns an offer that can replace all that a stored request waits for. A signed
// deposit is not replaced, because its key would be left over.
func (v *View) completingOffer(r *fsmpb.Request, formerHolders func() []formerHolder) (o offer, exists bool) {
	isSigned := func(pubkey []byte) bool {
		return v.Key(pubkey).GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING && !isPlanned(v.Deposit(pubkey))
	}
	o = v.offerTo(r, formerHolders)
	return o, o.lacks == 0 && !slices.ContainsFunc(r.GetReserved(), isSigned)
}

// completeWithOffer grants a stored request, and drops its planned deposits.
func (w keyTxn) completeWithOffer(r *fsmpb.Request, o offer) {
	mustDelete(w.txn, tableRequests, r)
	r = copyRequest(r)
	r.Reserved = slices.DeleteFunc(r.GetReserved(), func(pubkey []byte) bool {
		k := w.key(pubkey)
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			return false
		}
		w.unreserve(copyKey(k))
		return true
	})
	w.grantOffer(r, o)
}

// grantOffer grants a request that is not stored, with an offer that completes it.
func (w keyTxn) grantOffer(r *fsmpb.Request, o offer) {
	w.grant(r, o.keys)
	for _, l := range o.losses {
		w.passLoss(l.from, r.GetPod(), r.GetPool(), l.count)
	}
	w.countReturnedKeysAgain(r.GetPod(), o.keys)
}
