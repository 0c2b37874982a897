package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// This file lets a pod that restarts find its keys again, and lets other pods use those of a pod
// that does not come back.
//
// # Terms
//
//	former key     A free key that a pod had last. That pod's name is its former holder.
//	unused key     A free key without a former holder.
//	return window  The 15 minutes after a pod's release. Its former keys are recent meanwhile.
//	sibling        A pod of the same Deployment, as far as the names show.
//	stalled        A request is stalled if its pool awaits an import or may not pay, or if the
//	               deposit status has any reason to wait. It stays so while return windows overlap.
//
// # Rules
//
//  1. A request reserves the former keys of its own pod, before any other key.
//  2. It never reserves those of another pod. It gets them only if they complete it, and until then
//     no deposit is planned in their place (see [coveringKeys]). So a request that waits keeps no
//     key from a pod that returns. key_offer.go chooses among the keys.
//  3. A request that was stalled when a pod was released gets none of that pod's recent keys. It
//     could have waited for days, and would take the keys of whichever pod restarts first. A later
//     request does get them, because it may come from the same pod under a new name. So does a
//     sibling, because Kubernetes starts it before it stops the pod, whose name never returns.

// returnWindowMS is the length of a return window in cluster time.
const returnWindowMS = 15 * 60 * 1000

const (
	// indexFormer has the unreserved former keys by pool and pod, paused ones last.
	indexFormer = "former"
	// indexUnused has the unused keys that are neither reserved nor paused, by pool, oldest first.
	indexUnused = "unused"
)

func isFormerKey(k *fsmpb.Key) bool {
	return k.GetFormerHolder() != "" && (isUnreservedFree(k) || isPausedAndFree(k))
}

func isUnusedKey(k *fsmpb.Key) bool { return k.GetFormerHolder() == "" && isUnreservedFree(k) }

func formerKeysOfPod(p *fsmpb.Pod, pool uint32, paused bool) []byte {
	if paused {
		return append(podInPoolID(p, pool), 1)
	}
	return append(podInPoolID(p, pool), 0)
}

func formerKeyID(k *fsmpb.Key) []byte {
	return append(formerKeysOfPod(podNamed(k.GetFormerHolder()), PoolID(k), k.GetPaused()), ordinalKey(k)...)
}

func unusedKeys(txn *memdb.Txn, pool uint32) int {
	return countWithPrefix(txn, tableKeys, indexUnused, poolKey(pool))
}

func (v *View) pausedUnusedKeys(pool uint32) iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		for k := range rows(v.txn, tableKeys, indexPaused, poolKey(pool)...) {
			if !isFormerKey(k) && !yield(k) {
				return
			}
		}
	}
}

func (v *View) formerKeys(p *fsmpb.Pod, pool uint32, paused bool) iter.Seq[*fsmpb.Key] {
	return rows(v.txn, tableKeys, indexFormer, formerKeysOfPod(p, pool, paused)...)
}

func (v *View) countFormerKeys(p *fsmpb.Pod, pool uint32, paused bool) int {
	return countWithPrefix(v.txn, tableKeys, indexFormer, formerKeysOfPod(p, pool, paused))
}

// ownFormerKeys returns up to n former keys of the request's pod. Only the remote signer can keep a
// paused key from signing, so a request for keystores gets none of those.
func (v *View) ownFormerKeys(r *fsmpb.Request, n int) []*fsmpb.Key {
	keys := appendUpTo(nil, n, v.formerKeys(r.GetPod(), r.GetPool(), false))
	if r.GetRemote() {
		keys = appendUpTo(keys, n, v.formerKeys(r.GetPod(), r.GetPool(), true))
	}
	return keys
}

// appendUpTo appends keys until the list has the length n.
func appendUpTo(list []*fsmpb.Key, n int, keys iter.Seq[*fsmpb.Key]) []*fsmpb.Key {
	for k := range keys {
		if len(list) >= n {
			break
		}
		list = append(list, k)
	}
	return list
}

// formerHolder is a pod that has former keys in a pool.
type formerHolder struct {
	pod *fsmpb.Pod
	// keys is the number of its former keys that are not paused.
	keys int
	// lost is the number of losses that come with its keys. It is 0 unless the pod has stopped.
	lost int
	// window is nil unless the keys are recent.
	window *fsmpb.ReturnWindow
	oldest uint32
}

func (h formerHolder) isRecent() bool { return h.window != nil }

// formerHolders returns the pods that have former keys, those with recent keys last, and otherwise
// by their oldest key. Its cost grows with the number of pods, and not with that of their keys.
func (v *View) formerHolders(pool uint32) (holders []formerHolder) {
	for k := firstWithPrefix(v.txn, tableKeys, indexFormer, poolKey(pool)); k != nil; {
		p := podNamed(k.GetFormerHolder())
		h := formerHolder{
			pod: p, keys: v.countFormerKeys(p, pool, false), window: v.returnWindow(p, pool), oldest: k.GetOrdinal(),
		}
		if v.Allocation(p.GetNamespace(), p.GetName()) == nil && v.Request(p.GetNamespace(), p.GetName()) == nil {
			h.lost = int(v.LostKeysOf(p, pool).GetCount())
		}
		holders = append(holders, h)
		k = firstAfter(v.txn, tableKeys, indexFormer, poolKey(pool), podInPoolID(p, pool))
	}
	slices.SortFunc(holders, func(a, b formerHolder) int {
		return cmp.Or(cmp.Compare(a.window.GetUntilMs(), b.window.GetUntilMs()), cmp.Compare(a.oldest, b.oldest))
	})
	return holders
}

// otherThan returns a new list without the pod's name.
func otherThan(p *fsmpb.Pod, holders []formerHolder) []formerHolder {
	return slices.DeleteFunc(slices.Clone(holders), func(h formerHolder) bool {
		return h.pod.GetName() == p.GetName() && h.pod.GetNamespace() == p.GetNamespace()
	})
}

// usable is the number of its keys and losses that any other pod can have.
func (h formerHolder) usable() int {
	if h.keys == 0 {
		return 0
	}
	return h.keys + h.lost
}

func unreservedPart(r *fsmpb.Request) int { return int(r.GetWant()) - len(r.GetReserved()) }

// FormerKeysFor returns how many of the keys that a request lacks it will get from other pods once
// the rest is ready, and how many more are kept for pods that may return.
func (v *View) FormerKeysFor(r *fsmpb.Request) (open, kept int) {
	if !isUnfilled(r) {
		return 0, 0
	}
	for _, h := range v.formerHolders(r.GetPool()) {
		if keptUntil(h.window, r) > 0 {
			kept += h.keys
		} else {
			open += h.usable()
		}
	}
	open = min(open, unreservedPart(r))
	return open, min(kept, unreservedPart(r)-open)
}

// serveFormerKeys applies rules 1 and 2 to the pool's requests.
func (w keyTxn) serveFormerKeys(pool uint32) {
	if !w.follows(podsGetTheirKeysBack) {
		return
	}
	for _, r := range w.view().requestsBesideFormerKeys(pool) {
		w.reserveOwnKeys(r)
	}
	holders := w.view().lazyFormerHolders(pool)
	for _, r := range w.view().requestsBesideFormerKeys(pool) {
		if o, exists := w.viewWithMeta().completingOffer(r, holders); exists {
			w.completeWithOffer(r, o)
			holders = w.view().lazyFormerHolders(pool)
		}
	}
}

// requestsBesideFormerKeys returns the pool's requests that are not blocked, oldest first. It
// returns none if the pool has no former key.
func (v *View) requestsBesideFormerKeys(pool uint32) (requests []*fsmpb.Request) {
	if firstWithPrefix(v.txn, tableKeys, indexFormer, poolKey(pool)) == nil {
		return nil
	}
	for r := range v.Requests() {
		if r.GetPool() == pool && !r.GetBlocked() {
			requests = append(requests, r)
		}
	}
	slices.SortFunc(requests, func(a, b *fsmpb.Request) int { return cmp.Compare(a.GetSeq(), b.GetSeq()) })
	return requests
}

// reserveOwnKeys gives a request the former keys of its pod, also in place of its newest deposits.
func (w keyTxn) reserveOwnKeys(r *fsmpb.Request) {
	own := w.view().ownFormerKeys(r, int(r.GetWant()-r.GetReady()))
	if len(own) == 0 {
		return // Writing the request would wake its pod.
	}
	r = copyRequest(r)
	for i := len(r.GetReserved()) - 1; unreservedPart(r) < len(own); i-- {
		if k := w.key(r.GetReserved()[i]); k.GetState() != fsmpb.KeyState_KEY_STATE_FREE {
			w.unreserve(copyKey(k))
			r.Reserved = slices.Delete(r.GetReserved(), i, i+1)
		}
	}
	w.reserveKeys(r, func(uint32) (k *fsmpb.Key) {
		if len(own) > 0 {
			k, own = own[0], own[1:]
		}
		return k
	})
}

func (v *View) returnWindow(p *fsmpb.Pod, pool uint32) *fsmpb.ReturnWindow {
	return rowByID(v.txn, tableReturnWindows, podInPoolID(p, pool))
}

// keptUntil returns the cluster time until which a window keeps its keys from a request, or 0. The
// window may be nil.
func keptUntil(window *fsmpb.ReturnWindow, r *fsmpb.Request) uint64 {
	if r.GetSeq() > window.GetLastStalled() || areSiblings(window.GetPod(), r.GetPod()) {
		return 0
	}
	return window.GetUntilMs()
}

func areSiblings(a, b *fsmpb.Pod) bool {
	deployment := deploymentOf(a.GetName())
	return deployment != "" && deployment == deploymentOf(b.GetName()) && a.GetNamespace() == b.GetNamespace()
}

// deploymentOf returns the name of a pod's Deployment, or "" if the pod's name is not of that kind.
// Kubernetes appends the hash of the template and five random characters, both without vowels.
func deploymentOf(pod string) string {
	for _, length := range [][2]int{{5, 5}, {6, 10}} {
		at := strings.LastIndexByte(pod, '-')
		part := pod[at+1:]
		if len(part) < length[0] || len(part) > length[1] || strings.Trim(part, "bcdfghjklmnpqrstvwxz2456789") != "" {
			return ""
		}
		pod = pod[:max(0, at)]
	}
	return pod
}

// beginReturnWindow runs before a pod's keys leave it. The window stores which requests are
// stalled, because the keys then replace the very deposits that cannot be paid.
func (w keyTxn) beginReturnWindow(a *fsmpb.Allocation) {
	if !w.follows(podsGetTheirKeysBack) {
		return
	}
	pool := a.GetPool()
	window := &fsmpb.ReturnWindow{
		Pod: nameOnly(a.GetPod()), Pool: pool, UntilMs: w.meta.GetClusterTimeMs() + returnWindowMS,
	}
	awaitsImport := awaitedKeys(w.txn, w.meta, pool) > 0 || w.firstKey(indexDue, pool) != nil
	mayPay := w.view().MayPayFor(pool) && w.view().AdoptionHold(pool) == NoAdoptionHold
	if awaitsImport || !mayPay || w.deposits().depositStatus().GetCode() != "" {
		window.LastStalled = w.meta.GetNextRequest()
	}
	// A request stays stalled through a rollout, although released keys replace its deposits.
	if lowestRow(w.txn, tableRequests, indexID) != nil {
		for other := range rows(w.txn, tableReturnWindows, indexID, poolKey(pool)...) {
			window.LastStalled = max(window.GetLastStalled(), other.GetLastStalled())
		}
	}
	mustInsert(w.txn, tableReturnWindows, window)
}

func (w keyTxn) endReturnWindows() {
	for {
		window := lowestRow(w.txn, tableReturnWindows, indexOrder)
		if window == nil || window.GetUntilMs() > w.meta.GetClusterTimeMs() {
			return
		}
		mustDelete(w.txn, tableReturnWindows, window)
		w.markCoverChanged(window.GetPool())
	}
}

// upgradeFormerKeys runs when the cluster reaches [ReturnLevel]. It takes all former keys out of
// the requests, so that they are assigned by these rules, and deletes the counts of deleted pools.
func (w keyTxn) upgradeFormerKeys() {
	for _, r := range slices.Collect(w.view().Requests()) {
		freed := make(map[string]bool)
		for _, pubkey := range r.GetReserved() {
			if k := w.key(pubkey); k.GetFormerHolder() != "" {
				freed[string(pubkey)] = true
				w.unreserve(copyKey(k))
			}
		}
		w.removeFromRequest(r.GetPod(), freed)
		w.grantIfReady(w.request(r.GetPod())) // A loss could leave a complete request pending.
	}
	for p := range w.view().AllPools() {
		if p.GetDeleted() {
			w.deleteLostKeys(p.GetId())
		}
	}
}

// checkFormerKeys checks rules 1 and 2.
func (c *invariantChecker) checkFormerKeys() {
	if !podsGetTheirKeysBack.holdsIn(c.meta) {
		return
	}
	pools := make(map[uint32]bool)
	for r := range c.view.Requests() {
		pools[r.GetPool()] = true
		name := r.GetPod().FullName()
		for _, pubkey := range r.GetReserved() {
			if former := c.view.Key(pubkey).GetFormerHolder(); former != "" && former != name {
				c.failf("request %s reserves key %x, which %s had last", name, pubkey, former)
			}
		}
	}
	for pool := range pools {
		holders := c.view.lazyFormerHolders(pool)
		for _, r := range c.view.requestsBesideFormerKeys(pool) {
			_, exists := c.view.completingOffer(r, holders)
			if exists || len(c.view.ownFormerKeys(r, 1)) > 0 {
				c.failf("request %s waits beside free keys that it may have", r.GetPod().FullName())
			}
		}
	}
}
