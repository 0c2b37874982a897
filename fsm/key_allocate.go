package fsm

import (
	"cmp"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// MaxKeysPerPod is the maximum number of keys that one pod can request. Servers enforce a lower
// limit of their own.
const MaxKeysPerPod = 100_000

// Allocated is the result of an Allocate command.
type Allocated struct {
	// Allocation is the allocation stored under the pod's name, or nil if there is none. It may
	// belong to an earlier pod that had the same name and another UID.
	Allocation *fsmpb.Allocation
	// Request is the pending request of this UID, or nil if the pod has all keys that it asked for.
	Request *fsmpb.Request
	// Withheld is set if the pod holds its keys but must not get their secrets now. The audit log
	// then records no disclosure of the keys.
	Withheld *Refusal
	// Lost is the number of lost keys that were subtracted from the request.
	Lost uint32
	// Unbought is the number of further keys without which the pod starts (see
	// [View.keysToGoWithout]).
	Unbought uint32
	// NoneLeft is set if no key remains after that. It is not the command's refusal, because the
	// command still withdraws the pod's pending request.
	NoneLeft *Refusal
	// AwaitsLeaves is set if the pod holds its keys, but gets no secrets before a later slot.
	AwaitsLeaves bool
	// PostQuantum has the post-quantum keys of the disclosure.
	PostQuantum []PQDisclosure
}

// allocate gives the pod at least as many keys as it asks for, less those that it has lost, or
// stores a request for the missing ones. That request replaces the pod's pending one. Repeating the
// command plans no further deposits. The result is [Allocated].
func (w keyTxn) allocate(c *fsmpb.Allocate) Result {
	return w.allocateKeys(keyRequest{Allocate: c})
}

func (w keyTxn) allocateKeys(c keyRequest) Result {
	p := c.GetPod()
	asked := c.GetKeys()
	if refusal := checkPod(p); refusal != nil {
		return Result{Refusal: refusal}
	}
	if asked == 0 || asked > MaxKeysPerPod {
		return Result{Refusal: refuseKeyCountInvalid(asked, MaxKeysPerPod)}
	}
	pool, refusal := w.pools().requirePool(c.GetPool())
	c.pool = pool.GetId()
	lost, unbought := w.viewWithMeta().keysToSubtract(c)
	if lost+unbought > 0 {
		c.Allocate = proto.CloneOf(c.Allocate)
		c.Keys -= lost + unbought
	}
	refusal = cmp.Or(refusal, w.signing().checkCustody(c), w.pools().checkPoolOfRequest(c, pool), w.checkFreeKeys(c))
	if refusal == nil && c.shrink {
		refusal = w.pools().shrink(c)
	}
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	w.useUpLostKeys(c, lost)
	if c.GetKeys() > 0 {
		w.serveRequest(c)
	} else if r := w.request(p); r != nil {
		w.withdrawRequest(r)
	}
	standIns := w.grantStandIns(c)
	if c.GetKeys()+standIns == 0 {
		noneLeft := refuseNoKeysLeft(p.FullName(), plural(int(asked), "key"), w.view().PoolName(c.pool))
		w.pq().markEmpty(p)
		return Result{Value: Allocated{Lost: lost, Unbought: unbought, NoneLeft: noneLeft}}
	}
	lost = w.view().LostKeysOf(p, c.pool).GetCount()
	answer := Allocated{Allocation: w.allocation(p), Lost: lost, Unbought: unbought}
	// Return the pending request only if it is this pod's. It could belong to a newer pod with the
	// same name.
	if r := w.request(p); r.GetPod().GetUid() == p.GetUid() {
		answer.Request = r
	}
	if !c.GetDisclose() || answer.Request != nil {
		return Result{Value: answer}
	}
	if w.follows(keystoresPassTheGate) {
		answer.Withheld = w.gate().refuseKeystores(answer.Allocation)
	}
	if t := c.GetPostQuantum(); t != nil {
		answer.AwaitsLeaves = w.view().AwaitsLeaves(answer.Allocation, t.GetSlot())
	}
	if answer.Withheld == nil && !answer.AwaitsLeaves {
		w.recordPod(auditaction.KeyDisclose, answer.Allocation,
			plural(len(answer.Allocation.GetKeys()), "key")+w.holderText(answer.Allocation))
		answer.PostQuantum = w.pq().discloseKeys(answer.Allocation, c.GetPostQuantum())
	}
	return Result{Value: answer}
}

// serveRequest makes the pod's allocation and pending request match what it asks for.
func (w keyTxn) serveRequest(c keyRequest) {
	p := c.GetPod()
	n := c.GetKeys()
	w.markPoolChanged(c.pool)
	held := w.allocation(p)
	if held.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		w.markQuarantineChanged(held)
	}
	switch {
	case held == nil:
		w.requestKeys(c, n)
	case held.GetPod().GetUid() != p.GetUid():
		w.requestFromPredecessor(held, c)
	default:
		has := count32(w.resumeHolding(held).GetKeys())
		if n > has {
			w.requestKeys(c, n-has)
		} else if r := filterByUID(p.GetUid(), w.request(p)); r != nil && w.follows(latestRequestCounts) {
			w.withdrawRequest(r)
		}
	}
}

// totalAfterRepeat returns the total of a pending request after its pod has asked for n keys.
func (w keyTxn) totalAfterRepeat(r *fsmpb.Request, n uint32) uint32 {
	if w.follows(latestRequestCounts) {
		return n
	}
	return max(n, r.GetKeys())
}

// requestKeys creates the pod's request, or changes the pending one. If an earlier pod with the
// same name left a request, this pod takes over that request and its reserved keys, so that nothing
// is paid for twice.
func (w keyTxn) requestKeys(c keyRequest, want uint32) {
	p := c.GetPod()
	keys := c.GetKeys()
	old := w.request(p)
	reservesPaused := old.GetRemote() && !c.remote && w.anyPaused(old.GetReserved())
	ofOtherPool := old != nil && old.GetPool() != c.pool
	if old.GetBlocked() || ofOtherPool || reservesPaused {
		w.withdrawRequest(old)
		old = nil
	}
	sameUID := old.GetPod().GetUid() == p.GetUid()
	if old != nil && sameUID && old.GetKeys() == w.totalAfterRepeat(old, keys) {
		return
	}
	r := w.newRequest(p, keys)
	if old != nil {
		r = copyRequest(old)
		r.Pod = p
		r.Keys = keys
	}
	r.Want = want
	r.Remote = c.remote
	r.Pool = c.pool
	requestText := plural(int(keys), "key") + w.textIfAudited(", UID %s", p.GetUid())
	if old == nil {
		// A request that can be granted at once is not stored.
		if o := w.viewWithMeta().offerTo(r, w.view().lazyFormerHolders(c.pool)); o.lacks == 0 {
			w.recordPod(auditaction.AllocationRequest, r, requestText)
			w.grantOffer(r, o)
			w.assignKeys()
			return
		}
	}
	mustInsert(w.txn, tableRequests, r)
	w.markPoolChanged(c.pool)
	w.trimReservations(r)
	w.recordPod(auditaction.AllocationRequest, r, requestText)
	w.assignKeys()
	w.grantIfReady(w.request(p))
}

// extendedAllocation returns a copy of the pod's allocation, or a new allocation if the pod has
// none. The result has a new fencing token.
func (w keyTxn) extendedAllocation(r *fsmpb.Request) *fsmpb.Allocation {
	a := &fsmpb.Allocation{
		Pod:    r.GetPod(),
		State:  fsmpb.AllocationState_ALLOCATION_STATE_HELD,
		Remote: r.GetRemote(),
		Pool:   r.GetPool(),
	}
	if old := w.allocation(r.GetPod()); old != nil {
		a = copyAllocation(old)
	}
	a.Fence = w.nextFence()
	a.SinceWallMs = w.cmd.GetWallMs()
	return a
}

// grantKey gives a key to a pod and adds it to the allocation.
func (w keyTxn) grantKey(k *fsmpb.Key, a *fsmpb.Allocation, p *fsmpb.Pod) {
	w.signing().beginCustody(k, a.GetRemote())
	k.State = fsmpb.KeyState_KEY_STATE_HELD
	k.Holder = p
	k.Fence = a.GetFence()
	k.ReservedBy = ""
	w.putKey(k)
	a.Keys = append(a.Keys, k.GetPubkey())
}

// requestFromPredecessor stores the request of a pod while an earlier pod with the same name still
// has an allocation. The request is marked as blocked, and reserves the keys of that allocation.
// Deposits for further keys are planned only after that allocation has ended.
func (w keyTxn) requestFromPredecessor(held *fsmpb.Allocation, c keyRequest) {
	p := c.GetPod()
	n := c.GetKeys()
	r := w.request(p)
	switch {
	case r != nil && r.GetBlocked() && r.GetPod().GetUid() == p.GetUid():
		n = w.totalAfterRepeat(r, n)
		if r.GetKeys() == n && r.GetSlashingProtection() == c.GetSlashingProtection() {
			return
		}
		r = copyRequest(r)
		r.Keys = n
	default:
		if r != nil {
			w.withdrawRequest(r)
		}
		r = w.newRequest(p, n)
	}
	r.Want = n
	r.Blocked = true
	r.SlashingProtection = c.GetSlashingProtection()
	r.Remote = c.remote
	r.Pool = c.pool
	for _, pubkey := range held.GetKeys() {
		if count32(r.GetReserved()) >= n || held.GetPool() != c.pool {
			break
		}
		if k := w.key(pubkey); k.GetReservedBy() == "" && PoolID(k) == c.pool {
			k = copyKey(k)
			k.ReservedBy = p.FullName()
			w.putKey(k)
			r.Reserved = append(r.Reserved, pubkey)
		}
	}
	mustInsert(w.txn, tableRequests, r)
	w.trimReservations(r)
	w.recordPod(auditaction.AllocationRequest, r,
		plural(int(n), "key")+w.textIfAudited(", UID %s", p.GetUid())+", behind UID "+held.GetPod().GetUid())
	if held.GetProof() != nil && w.successorTakesAll(held) {
		w.endQuarantine(held)
	}
}

func (w keyTxn) newRequest(p *fsmpb.Pod, keys uint32) *fsmpb.Request {
	w.meta.NextRequest++
	r := &fsmpb.Request{Pod: p, Keys: keys, Seq: w.meta.GetNextRequest(), SinceWallMs: w.cmd.GetWallMs()}
	if w.follows(podsGetTheirKeysBack) {
		r.SinceMs = w.meta.GetClusterTimeMs()
	}
	return r
}

// resumeHolding returns quarantined keys to the pod that had them. No other pod has had the keys in
// between, so no proof of termination is needed. Only a restore can hide another holder. The wait
// that follows every restore (the barrier) covers that case.
func (w keyTxn) resumeHolding(a *fsmpb.Allocation) *fsmpb.Allocation {
	if a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		return a
	}
	w.markQuarantineChanged(a)
	w.pq().endEmptiness(a.GetPod())
	a = copyAllocation(a)
	a.State = fsmpb.AllocationState_ALLOCATION_STATE_HELD
	a.Proof = nil
	a.FreeAtMs = 0
	a.Code = ""
	a.Detail = ""
	a.LeaseUntilMs = 0
	a.LeaseWaitMs = 0
	a.Fence = w.nextFence()
	a.SinceWallMs = w.cmd.GetWallMs()
	for _, pubkey := range a.GetKeys() {
		k := copyKey(w.key(pubkey))
		k.State = fsmpb.KeyState_KEY_STATE_HELD
		w.putKey(k)
	}
	mustInsert(w.txn, tableAllocations, a)
	w.recordPod(auditaction.AllocationWake, a, plural(len(a.GetKeys()), "key")+w.holderText(a))
	return a
}

// grantIfReady completes a pending request by giving the pod the keys that are reserved for it. It
// does nothing until all requested keys are reserved and in the state "free". It also does nothing
// while an earlier pod with the same name blocks the request.
func (w keyTxn) grantIfReady(r *fsmpb.Request) {
	if r == nil || r.GetBlocked() || r.GetReady() < r.GetWant() {
		return
	}
	mustDelete(w.txn, tableRequests, r)
	w.grant(r, nil)
}

// grant gives the pod the keys that its request reserves, and these free keys.
func (w keyTxn) grant(r *fsmpb.Request, free []*fsmpb.Key) {
	a := w.extendedAllocation(r)
	had := len(a.GetKeys())
	for _, pubkey := range r.GetReserved() {
		w.grantKey(copyKey(w.key(pubkey)), a, r.GetPod())
	}
	for _, k := range free {
		w.grantKey(copyKey(k), a, r.GetPod())
	}
	mustInsert(w.txn, tableAllocations, a)
	w.signing().rememberRemote(a)
	w.pq().endEmptiness(r.GetPod())
	w.raiseKeysLeft(a)
	w.recordKeys(auditaction.AllocationGrant, r.GetPod().FullName(), a.GetKeys()[had:], w.holderText(a),
		w.view().PoolName(a.GetPool()))
}

// holderText formats an allocation's pod UID and fencing token for the detail of an audit record.
func (w keyTxn) holderText(a *fsmpb.Allocation) string {
	if !w.isAudited() {
		return ""
	}
	return audit.Holder{UID: a.GetPod().GetUid(), Fence: a.GetFence(), Remote: a.GetRemote()}.String()
}

// recordRemoval writes the audit record for keys that leave an allocation.
func (w keyTxn) recordRemoval(action auditaction.Action, a *fsmpb.Allocation, pubkeys [][]byte) {
	w.recordKeys(action, a.GetPod().FullName(), pubkeys, w.holderText(a), w.view().PoolName(a.GetPool()))
}

// checkFreeKeys refuses a request that forbids new deposits (PoolOnly) if the pool's existing keys
// cannot satisfy it.
func (w keyTxn) checkFreeKeys(c keyRequest) *Refusal {
	if !c.GetPoolOnly() {
		return nil
	}
	lacks, free, isEnough := w.viewWithMeta().findKeys(c.GetPod(), c.pool, int(c.GetKeys()))
	if isEnough {
		return nil
	}
	return refusePoolShort(c.GetPod().FullName(), plural(lacks, "key"), free)
}

// findKeys returns how many of n keys a pod neither holds nor has reserved, and how many of those
// are free. The result isEnough also counts the keys that are expected to become free (see
// [coveringKeys]).
func (v *View) findKeys(p *fsmpb.Pod, pool uint32, n int) (lacks, free int, isEnough bool) {
	meta := v.Meta()
	held := v.Allocation(p.GetNamespace(), p.GetName())
	r := v.Request(p.GetNamespace(), p.GetName())
	if held.GetPool() != pool {
		held = nil
	}
	if r.GetPool() != pool {
		r = nil
	}
	lacks = v.missingKeys(p, n, held, r)
	free = countFree(v.txn, pool, lacks)
	if free >= lacks {
		return lacks, free, true
	}
	// Leave out the due keys in the pod's own allocation, because missingKeys has already counted
	// them.
	_, own := dueKeysOf(v.txn, held)
	if !podsGetTheirKeysBack.holdsIn(meta) {
		return lacks, free, free+unclaimedDueKeys(v.txn, meta, pool, lacks+own)-own >= lacks
	}
	rest := &fsmpb.Request{Pod: p, Pool: pool, Want: uint32(lacks), Seq: math.MaxUint64} //nolint:gosec // above free
	own += v.lossesOnOffer(v.LostKeysOf(p, pool))
	covered := unusedKeys(v.txn, pool)+unclaimedCover(v.txn, meta, pool, lacks+own)-own >= lacks
	return lacks, free, covered || v.offerTo(rest, v.lazyFormerHolders(pool)).lacks == 0
}

// missingKeys returns how many more keys the pod needs to reach n. It subtracts the keys that are
// held by this pod or by an earlier pod with the same name, and the keys that the pod's request
// reserves.
func (v *View) missingKeys(p *fsmpb.Pod, n int, held *fsmpb.Allocation, r *fsmpb.Request) int {
	switch {
	case r.GetPod().GetUid() == p.GetUid() && int(r.GetKeys()) >= n:
		// The pod's pending request already asks for enough keys.
		return 0
	case held == nil:
		// The pod takes over the reserved keys of a pending request, even if an earlier pod with
		// the same name made that request.
		return n - len(r.GetReserved())
	case held.GetPod().GetUid() == p.GetUid():
		n -= len(held.GetKeys())
		if !r.GetBlocked() {
			n -= len(r.GetReserved())
		}
		return n
	}
	for _, pubkey := range held.GetKeys() {
		if by := v.Key(pubkey).GetReservedBy(); by == "" || by == p.FullName() {
			n--
		}
	}
	return n
}
