package fsm

import (
	"cmp"
	"iter"
	"slices"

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
//	stalled        A request is stalled while its pool awaits an import, or cannot pay now.
//
// # Rules
//
//  1. A request reserves the former keys of its own pod, before any other key.
//  2. It never reserves those of another pod. It gets them only if they complete it, and until then
//     no deposit is planned in their place (see [coveringKeys]). So a request that waits keeps no
//     key from a pod that returns.
//  3. A request that was stalled when a pod was released gets none of that pod's recent keys. It
//     could have waited for days, and would take the keys of whichever pod restarts first. A later
//     request does get them, because it may come from the same pod under a new name.
//  4. A request takes all former keys of one pod before those of the next, so that the keys and the
//     losses of a pod stay together (key_lost.go). Recent keys come last among them, and unused keys
//     follow. A pod with keys of its own is no renamed one, so it takes unused before recent keys.

// returnWindowMS is the length of a return window in cluster time.
const returnWindowMS = 15 * 60 * 1000

const (
	// indexFormer has the unreserved former keys by pool, whether they are paused, and pod.
	indexFormer = "former"
	// indexUnused has the unused keys that are neither reserved nor paused, by pool, oldest first.
	indexUnused = "unused"
)

func isFormerKey(k *fsmpb.Key) bool {
	return k.GetFormerHolder() != "" && (isUnreservedFree(k) || isPausedAndFree(k))
}

func isUnusedKey(k *fsmpb.Key) bool { return k.GetFormerHolder() == "" && isUnreservedFree(k) }

func formerKeysOfPool(pool uint32, paused bool) []byte {
	if paused {
		return append(poolKey(pool), 1)
	}
	return append(poolKey(pool), 0)
}

func formerKeysOfPod(p *fsmpb.Pod, pool uint32, paused bool) []byte {
	return append(formerKeysOfPool(pool, paused), podKey(p.GetNamespace(), p.GetName())...)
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
	// keys is the number of its former keys, and lost that of the losses that come with them.
	keys, lost int
	// window is nil unless the keys are recent.
	window *fsmpb.ReturnWindow
	oldest uint32
}

// otherFormerHolders returns the pods other than p that have former keys, in the order of rule 4.
// Its cost grows with the number of pods, and not with that of their keys.
func (v *View) otherFormerHolders(p *fsmpb.Pod, pool uint32, paused bool) (holders []formerHolder) {
	prefix := formerKeysOfPool(pool, paused)
	for k := firstWithPrefix(v.txn, tableKeys, indexFormer, prefix); k != nil; {
		pod := podNamed(k.GetFormerHolder())
		if k.GetFormerHolder() != p.FullName() {
			holders = append(holders, formerHolder{
				pod: pod, keys: v.countFormerKeys(pod, pool, paused), lost: v.lossesOnOffer(v.LostKeysOf(pod, pool)),
				window: v.returnWindow(pod, pool), oldest: k.GetOrdinal(),
			})
		}
		k = firstAfter(v.txn, tableKeys, indexFormer, prefix, formerKeysOfPod(pod, pool, paused))
	}
	slices.SortFunc(holders, func(a, b formerHolder) int {
		return cmp.Or(cmp.Compare(a.window.GetUntilMs(), b.window.GetUntilMs()), cmp.Compare(a.oldest, b.oldest))
	})
	return holders
}

// offer is what a request can have at once, besides the free keys that it reserves.
type offer struct {
	keys []*fsmpb.Key
	// losses are taken over from other pods, and lower the request.
	losses []passedLoss
	// lacks is the number of keys that are still missing. The offer completes its request if this is
	// 0.
	lacks int
}

// take adds keys while some are missing, and returns how many.
func (o *offer) take(keys iter.Seq[*fsmpb.Key]) int {
	had := len(o.keys)
	o.keys = appendUpTo(o.keys, had+o.lacks, keys)
	o.lacks -= len(o.keys) - had
	return len(o.keys) - had
}

func unreservedPart(r *fsmpb.Request) int { return int(r.GetWant()) - len(r.GetReserved()) }

// offerTo chooses free keys for a request, in the order of rule 4.
func (v *View) offerTo(r *fsmpb.Request) offer {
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
	spares := v.wantedSpares(pool)
	unused := appendUpTo(nil, o.lacks+spares, rows(v.txn, tableKeys, indexUnused, poolKey(pool)...))
	takeUnused := func() { unused = unused[o.take(slices.Values(unused)):] }
	for _, h := range v.holdersOpenTo(r, false) {
		if h.window != nil && hasOwnKeys {
			takeUnused()
		}
		o.take(v.formerKeys(h.pod, pool, false))
		o.losses = append(o.losses, passedLoss{h.pod, min(h.lost, o.lacks)})
		o.lacks -= min(h.lost, o.lacks)
	}
	takeUnused()
	// A loss only forbids a purchase. An unused key causes none, unless it is needed as a spare key.
	for i := range o.losses {
		n := min(o.losses[i].count, max(0, len(unused)-spares))
		o.losses[i].count -= n
		o.lacks += n
		takeUnused()
	}
	if r.GetRemote() {
		o.take(v.pausedUnusedKeys(pool))
		for _, h := range v.holdersOpenTo(r, true) {
			o.take(v.formerKeys(h.pod, pool, true))
		}
	}
	return o
}

// holdersOpenTo returns the other pods whose former keys a request may have, by rule 3.
func (v *View) holdersOpenTo(r *fsmpb.Request, paused bool) []formerHolder {
	isKept := func(h formerHolder) bool { return keptUntil(h.window, r) > 0 }
	return slices.DeleteFunc(v.otherFormerHolders(r.GetPod(), r.GetPool(), paused), isKept)
}

// FormerKeysFor returns how many of the keys that a request lacks it will get from other pods once
// the rest is ready, and how many more are kept for pods that may return.
func (v *View) FormerKeysFor(r *fsmpb.Request) (open, kept int) {
	if !isUnfilled(r) {
		return 0, 0
	}
	for _, h := range v.otherFormerHolders(r.GetPod(), r.GetPool(), false) {
		if keptUntil(h.window, r) > 0 {
			kept += h.keys
		} else {
			open += h.keys + h.lost
		}
	}
	open = min(open, unreservedPart(r))
	return open, min(kept, unreservedPart(r)-open)
}

// grantOffer grants a request that is not stored, with an offer that completes it.
func (w keyTxn) grantOffer(r *fsmpb.Request, o offer) {
	w.grant(r, o.keys)
	for _, l := range o.losses {
		if l.count > 0 {
			w.passLoss(l.from, r.GetPod(), r.GetPool(), uint32(l.count)) //nolint:gosec // part of a count
		}
	}
}

// serveFormerKeys applies rules 1 and 2 to the pool's requests.
func (w keyTxn) serveFormerKeys(pool uint32) {
	if !w.follows(podsGetTheirKeysBack) {
		return
	}
	for _, r := range w.view().requestsBesideFormerKeys(pool) {
		w.reserveOwnKeys(r)
	}
	for _, r := range w.view().requestsBesideFormerKeys(pool) {
		w.completeWithOffer(r)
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

// completingOffer returns an offer that can replace all that a request waits for. A signed deposit
// is not replaced, because its key would be left over.
func (v *View) completingOffer(r *fsmpb.Request) (o offer, exists bool) {
	isSigned := func(pubkey []byte) bool {
		return v.Key(pubkey).GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING && !isPlanned(v.Deposit(pubkey))
	}
	o = v.offerTo(r)
	return o, o.lacks == 0 && !slices.ContainsFunc(r.GetReserved(), isSigned)
}

func (w keyTxn) completeWithOffer(r *fsmpb.Request) {
	o, exists := w.viewWithMeta().completingOffer(r)
	if !exists {
		return
	}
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

func (v *View) returnWindow(p *fsmpb.Pod, pool uint32) *fsmpb.ReturnWindow {
	return rowByID(v.txn, tableReturnWindows, podInPoolID(p, pool))
}

// keptUntil returns the cluster time until which a window keeps its keys from a request, or 0. The
// window may be nil.
func keptUntil(window *fsmpb.ReturnWindow, r *fsmpb.Request) uint64 {
	if r.GetSeq() > window.GetLastStalled() {
		return 0
	}
	return window.GetUntilMs()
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
	if awaitsImport || !w.view().MayPayFor(pool) || w.deposits().depositStatus().GetCode() != "" {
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
		for _, r := range c.view.requestsBesideFormerKeys(pool) {
			if _, exists := c.view.completingOffer(r); exists || len(c.view.ownFormerKeys(r, 1)) > 0 {
				c.failf("request %s waits beside free keys that it may have", r.GetPod().FullName())
			}
		}
	}
}
