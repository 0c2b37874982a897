package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file decides for how many keys a pod's request counts, and lets the API ask for that
// decision without a log entry.

// keysToSubtract returns by how many keys a request is lowered: for the pod's losses (key_lost.go),
// and then for keys that the cluster does not buy.
func (v *View) keysToSubtract(c keyRequest) (lost, unbought uint32) {
	if !lossesOnlyForbidPurchases.holdsIn(v.Meta()) {
		return v.legacyLostKeys(c), 0
	}
	wanted := c.GetKeys()
	l := v.LostKeysOf(c.GetPod(), c.pool)
	if l != nil {
		wanted = v.subtractLosses(l, wanted, l.GetCount())
	}
	// Such a pod lacks keys only because another pod has taken them, and nothing can replace them.
	ordersNothing := l.GetCount() > 0 && wanted <= l.GetLeft() && v.cannotPay(c)
	if c.GetAcceptsFewer() || ordersNothing || v.needsHeldDeposit(c, wanted) {
		unbought = v.keysToGoWithout(c, wanted)
	}
	return c.GetKeys() - wanted, unbought
}

// keysToGoWithout returns how many of the wanted keys a pod starts without, so that no validator
// stays idle for one that cannot be bought. It is 0 if the pod should wait instead.
//
//   - A pod with own keys never waits for more. It adds unused keys, and former keys that are not
//     recent.
//   - Any other pod waits for [predecessorWaitMS], for quarantines that time alone will end, and
//     for recent keys that are kept from it. It then takes all free keys.
//   - It also waits for keys that need an operator's confirmation, if they complete its request and
//     it does not seem to replace a pod, whose validators would be down meanwhile.
func (v *View) keysToGoWithout(c keyRequest, wanted uint32) uint32 {
	p := c.GetPod()
	r := v.Request(p.GetNamespace(), p.GetName())
	if r.GetPool() != c.pool {
		r = nil
	}
	own := int(v.keysHeldInPool(p, c.pool))
	own += len(v.ownFormerKeys(&fsmpb.Request{Pod: p, Pool: c.pool, Remote: c.remote}, int(wanted)))
	free := unusedKeys(v.txn, c.pool)
	for _, pubkey := range r.GetReserved() {
		switch k := v.Key(pubkey); {
		case k.GetFormerHolder() != "":
			own++
		case k.GetHolder() == nil && !isPlanned(v.Deposit(pubkey)):
			free++
		}
	}
	holders := otherThan(p, v.formerHolders(c.pool))
	if own > 0 {
		holders = slices.DeleteFunc(holders, formerHolder.isRecent)
	}
	for _, h := range holders {
		free += h.usable()
	}
	short := max(0, int(wanted)-own-free)
	if own == 0 && ((free == 0 && v.mayGetKeysLater(p, c.pool)) || v.awaitsMoreKeys(r, holders, short)) {
		return 0
	}
	return uint32(short) //nolint:gosec // at most wanted
}

// mayGetKeysLater is false only from Izar on, and only if no key that the pod could get is paused or
// in quarantine. A pod that starts without keys does not ask again, so that validator would stay idle.
func (v *View) mayGetKeysLater(p *fsmpb.Pod, pool uint32) bool {
	if !v.IsAfterIzar() {
		return true
	}
	// A former holder takes back only as many keys as it asks for.
	claimed := make(map[string]uint32)
	goesBackTo := func(holder string, keys uint32) bool {
		namespace, name, _ := strings.Cut(holder, "/")
		r := v.Request(namespace, name)
		claimed[holder] += keys
		return holder != p.FullName() && r.GetPool() == pool && claimed[holder] <= r.GetKeys()
	}
	for a := range v.Allocations() {
		isResting := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING
		if a.GetPool() == pool && isResting && !goesBackTo(a.GetPod().FullName(), count32(a.GetKeys())) {
			return true
		}
	}
	paused := rows(v.txn, tableKeys, indexPaused, poolKey(pool)...)
	for _, keys := range []iter.Seq[*fsmpb.Key]{paused, v.QuarantinedWithoutPod()} {
		for k := range keys {
			hasStake := k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING
			if PoolID(k) == pool && hasStake && !goesBackTo(k.GetFormerHolder(), 1) {
				return true
			}
		}
	}
	return false
}

// awaitsMoreKeys reports whether a pod without own keys waits, while it is short of this many. Its
// request is nil if it is new.
func (v *View) awaitsMoreKeys(r *fsmpb.Request, holders []formerHolder, short int) bool {
	if r == nil || isYoung(r, v.Meta()) {
		return true
	}
	pool := r.GetPool()
	due := dueKeys(v.txn, v.Meta(), pool) - pausedFreeKeys(v.txn, pool)
	awaited := awaitedKeys(v.txn, v.Meta(), pool)
	due -= awaited
	awaited += v.adoptedKeysToCome(r)
	isReplaced := func(h formerHolder) bool { return h.isRecent() || areSiblings(h.pod, r.GetPod()) }
	if due+awaited >= short && !slices.ContainsFunc(holders, isReplaced) {
		due += awaited
	}
	return due > 0 || slices.ContainsFunc(holders, func(h formerHolder) bool { return keptUntil(h.window, r) > 0 })
}

// AllocationOutlook says how the present state answers a pod's request for keys.
type AllocationOutlook struct {
	// Keys is the number of keys for which the request counts. The pod can also get stand-ins for
	// lost keys, or take over another pod's losses.
	Keys int
	// Held is the pod's allocation if it has that many keys and no pending request, or nil.
	Held *fsmpb.Allocation
	// IsPending is set if the state has this request already, so that the command changes nothing.
	IsPending bool
	// IsLower is set if the command lowers the pod's pending request.
	IsLower bool
}

// ForeseeAllocation returns the outlook of an Allocate or AllocateToSigner command.
func (v *View) ForeseeAllocation(cmd *fsmpb.Command) AllocationOutlook {
	c := keyRequest{Allocate: cmd.GetAllocate()}
	if remote := cmd.GetAllocateToSigner(); remote != nil {
		c = keyRequest{Allocate: asAllocate(remote), remote: true}
	}
	c.pool = v.Pool(c.GetPool()).GetId()
	lost, unbought := v.keysToSubtract(c)
	keys := c.GetKeys() - lost - unbought
	p := c.GetPod()
	r := v.Request(p.GetNamespace(), p.GetName())
	outlook := AllocationOutlook{Keys: int(keys), IsLower: r.GetKeys() > keys}
	if filterByUID(p.GetUid(), r) != nil {
		protectionFits := !r.GetBlocked() || r.GetSlashingProtection() == c.GetSlashingProtection()
		outlook.IsPending = r.GetKeys() == keys && r.GetRemote() == c.remote && r.GetPool() == c.pool && protectionFits
		return outlook
	}
	a := filterByUID(p.GetUid(), v.Allocation(p.GetNamespace(), p.GetName()))
	if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD && count32(a.GetKeys()) >= keys {
		outlook.Held = a
	}
	return outlook
}
