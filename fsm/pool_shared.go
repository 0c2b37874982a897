package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

// MaxPoolPods is the maximum number of pods in one shared pool.
const MaxPoolPods = 1000

// LostRace means that a signature was refused because another pod of the pool has signed a
// different message for the same duty.
const LostRace = Code(signerreason.LostRace)

func poolPodKey(p *fsmpb.Pod) []byte { return append(uidKey(p), 0) }

// PoolPod returns the pod's record in its shared pool, or nil if the pod has joined none.
func (v *View) PoolPod(p *fsmpb.Pod) *fsmpb.PoolPod {
	return rowByID(v.txn, tablePoolPods, poolPodKey(p))
}

// PoolsOfPod returns the names of the pools that pods with this name use. A pod uses a pool if it
// holds or requests keys from the pool, or has joined it.
func (v *View) PoolsOfPod(namespace, name string) (pools []string) {
	if a := v.Allocation(namespace, name); a != nil {
		pools = append(pools, v.PoolName(a.GetPool()))
	}
	if r := v.Request(namespace, name); r != nil {
		pools = append(pools, v.PoolName(r.GetPool()))
	}
	for m := range v.PoolPodsNamed(namespace, name) {
		pools = append(pools, v.PoolName(m.GetPool()))
	}
	return pools
}

// PoolPodsNamed iterates over the pods with this name in all shared pools. A pod cannot join while
// another pod with its name is in a pool.
func (v *View) PoolPodsNamed(namespace, name string) iter.Seq[*fsmpb.PoolPod] {
	return rows(v.txn, tablePoolPods, indexName, []byte(namespace+"/"+name+"\x00")...)
}

// PoolPods iterates over the pods of a pool by UID.
func (v *View) PoolPods(pool uint32) iter.Seq[*fsmpb.PoolPod] {
	return rows(v.txn, tablePoolPods, indexOfPool, poolKey(pool)...)
}

// AllPoolPods iterates over the pods of all pools by namespace and name.
func (v *View) AllPoolPods() iter.Seq[*fsmpb.PoolPod] {
	return rows(v.txn, tablePoolPods, indexName)
}

// SharedKeys iterates over the public keys that the pods of a shared pool divide among themselves.
func (v *View) SharedKeys(pool uint32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for k := range rows(v.txn, tableKeys, indexSharedOrUnplaced, poolKey(pool)...) {
			if !yield(k.GetPubkey()) {
				return
			}
		}
		for a := range rows(v.txn, tableAllocations, indexOfPool, poolKey(pool)...) {
			for _, pubkey := range a.GetKeys() {
				if a.GetRemote() && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD && !yield(pubkey) {
					return
				}
			}
		}
	}
}

// WatchShares watches the tables that determine which keys each pod of a shared pool serves.
func (v *View) WatchShares() Changes { return v.watch(tablePools, tablePoolPods, tableKeys) }

// WatchPoolPods watches only the pods of shared pools.
func (v *View) WatchPoolPods() Changes { return v.watch(tablePoolPods) }

// setPoolPod records that a pod joins or leaves a shared pool, or changes its state. If the pool
// stops being shared, a pod that has joined stays in it and can sign until it leaves.
func (w poolTxn) setPoolPod(c *fsmpb.SetPoolPod) Result {
	requested := c.GetPod()
	pool, refusal := w.requirePool(c.GetPool())
	refusal = cmp.Or(refusal, checkPod(requested.GetPod()))
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	old := rowByID(w.txn, tablePoolPods, poolPodKey(requested.GetPod()))
	p := requested.GetPod()
	switch {
	case old != nil && old.GetPool() != pool.GetId():
		return Result{Refusal: refusePoolDiffers(p.FullName(), w.view().PoolName(old.GetPool()))}
	case !isKnownState(fsmpb.PoolPod_State_name, int32(requested.GetState())):
		if old != nil {
			mustDelete(w.txn, tablePoolPods, old)
			w.recordPod(auditaction.PoolLeave, old, pool.GetName()+", UID "+p.GetUid())
		}
		return Result{}
	case old == nil:
		// Only a ready pod can join. Otherwise a delayed report that a pod has gone silent could
		// add the pod again after it has left.
		if refusal := w.checkJoin(p, pool); refusal != nil || requested.GetState() != fsmpb.PoolPod_STATE_READY {
			return Result{Refusal: refusal}
		}
		if refusal := w.view().RefuseTakenName(p); refusal != nil && w.follows(podNamesAreExclusive) {
			return Result{Refusal: refusal}
		}
	}
	m := &fsmpb.PoolPod{
		Pool:        pool.GetId(),
		Pod:         p,
		State:       requested.GetState(),
		Node:        truncate(requested.GetNode()),
		MaxKeys:     requested.GetMaxKeys(),
		SinceWallMs: w.cmd.GetWallMs(),
	}
	if old != nil {
		m.Node = old.GetNode()
		m.MaxKeys = old.GetMaxKeys()
	}
	if old.GetState() == m.GetState() {
		m.SinceWallMs = old.GetSinceWallMs()
	}
	if w.follows(poolPodsHaveGroups) {
		m.Work = requested.GetWork()
		m.Group = truncate(requested.GetGroup())
	}
	if proto.Equal(old, m) {
		return Result{}
	}
	mustInsert(w.txn, tablePoolPods, m)
	w.signing().rememberRemote(&fsmpb.Allocation{Pod: p, Remote: true})
	detail := fmt.Sprintf("%s, UID %s: %s", pool.GetName(), p.GetUid(), PoolPodState(m))
	if m.GetState() == fsmpb.PoolPod_STATE_READY && m.GetWork() == fsmpb.PoolPod_WORK_WORKING {
		detail += " and attesting"
	}
	w.recordPod(auditaction.PoolPod, m, detail)
	return Result{}
}

// RefuseTakenName refuses a pod if a pod with the same name and a different UID is in a shared
// pool. An access token can be valid for every UID of a pod name. Its bearer must not get more keys
// by joining under several UIDs.
func (v *View) RefuseTakenName(p *fsmpb.Pod) *Refusal {
	for m := range v.PoolPodsNamed(p.GetNamespace(), p.GetName()) {
		if uid := m.GetPod().GetUid(); uid != p.GetUid() {
			return refusePoolPodNameTaken(p.FullName(), v.PoolName(m.GetPool()), uid)
		}
	}
	return nil
}

// RefusePoolPod returns the reason why a pod cannot join a pool. It returns nil if the pod can join
// or has already joined.
func (v *View) RefusePoolPod(name string, p *fsmpb.Pod) *Refusal {
	pool := v.Pool(name)
	m := v.PoolPod(p)
	switch {
	case pool == nil && name != DefaultPool:
		return refusePoolUnknown(truncate(name))
	case m == nil:
		return (&entryTxn{txn: v.txn, meta: v.Meta()}).pools().checkJoin(p, pool)
	case m.GetPool() != pool.GetId():
		return refusePoolDiffers(p.FullName(), v.PoolName(m.GetPool()))
	}
	return nil
}

func (w poolTxn) checkJoin(p *fsmpb.Pod, pool *fsmpb.Pool) *Refusal {
	switch {
	case pool.GetSettings().GetCopies() == 0:
		return refusePoolNotShared(cmp.Or(pool.GetName(), DefaultPool))
	case !AllowsNamespace(pool, p.GetNamespace()):
		return refusePoolNamespace(pool.GetName(), p.GetNamespace())
	case countWithPrefix(w.txn, tablePoolPods, indexOfPool, poolKey(pool.GetId())) >= MaxPoolPods:
		return refuseTooManyPoolPods(pool.GetName(), MaxPoolPods)
	}
	return cmp.Or(w.signing().checkCustody(keyRequest{Allocate: &fsmpb.Allocate{Pod: p}, remote: true}),
		w.checkOnePool(p, pool.GetId()))
}

// PoolPodState returns the state of a pod as "ready", "failed", "leaving" or "silent".
func PoolPodState(m *fsmpb.PoolPod) string {
	if m.GetState() == fsmpb.PoolPod_STATE_READY && m.GetWork() == fsmpb.PoolPod_WORK_FAILED {
		return "failed"
	}
	return strings.ToLower(strings.TrimPrefix(m.GetState().String(), "STATE_"))
}

// updateSharedKeys updates the state of a pool's keys to match the pool's settings. In a shared
// pool, free keys become shared. In any other pool, shared keys become free.
func (w poolTxn) updateSharedKeys(pool uint32) {
	from := indexFree
	state := fsmpb.KeyState_KEY_STATE_SHARED
	if poolByID(w.txn, pool).GetSettings().GetCopies() == 0 {
		from = indexSharedOrUnplaced
		state = fsmpb.KeyState_KEY_STATE_FREE
	}
	for _, k := range collectRows(rows(w.txn, tableKeys, from, poolKey(pool)...)) {
		w.signing().beginCustody(k, true)
		k = copyKey(k)
		k.State = state
		if k.GetFreeAtMs() > w.meta.GetClusterTimeMs() {
			// Another signer may have used the key, before a restore or outside the cluster, and
			// the safety delay for that case has not passed yet. Quarantine the key for the rest of
			// the delay.
			w.keys().quarantineAfterOtherSigner(k, k.GetFreeAtMs(), false)
		} else {
			k.FreeAtMs = 0
		}
		w.putKey(k)
	}
}

// planShared plans deposits until a shared pool has its configured number of keys, and drops
// unsigned deposits beyond that number.
func (w poolTxn) planShared(pool uint32) {
	shortfall := func() int { return sharedKeyShortfall(poolByID(w.txn, pool)) }
	var planned []*fsmpb.Deposit
	if shortfall() < 0 {
		_, planned = unreservedDeposits(w.txn, pool)
	}
	for ; len(planned) > 0 && shortfall() < 0; planned = planned[:len(planned)-1] {
		w.keys().dropPlannedDeposit(planned[len(planned)-1])
	}
	for shortfall() > 0 && remainingDeposits(w.txn, pool) > 0 {
		k := lowestRow(w.txn, tableKeys, indexGenerated)
		if k == nil {
			return
		}
		w.putKey(w.deposits().planDeposit(copyKey(k), pool))
	}
}

func sharedKeyShortfall(p *fsmpb.Pool) int {
	return int(p.GetSettings().GetSharedKeys()) - int(p.GetCounted()) //nolint:gosec // keys are counted one by one
}

// signsInPool reports whether a pod may sign with a key because it has joined the key's pool. The
// key need not be assigned to this particular pod, because the key's signing history prevents
// conflicts between pods.
func signsInPool(txn *memdb.Txn, p *fsmpb.Pod, k *fsmpb.Key) bool {
	if PoolID(k) == 0 || rowByID(txn, tablePoolPods, poolPodKey(p)).GetPool() != PoolID(k) {
		return false
	}
	switch h := k.GetHolder(); k.GetState() {
	case fsmpb.KeyState_KEY_STATE_SHARED:
		return true
	case fsmpb.KeyState_KEY_STATE_FREE:
		// The pool is no longer shared, but its pods keep signing with the keys that have a signing
		// history.
		return rowByID(txn, tableSigningHistory, k.GetPubkey()) != nil
	case fsmpb.KeyState_KEY_STATE_HELD:
		return rowByID(txn, tableAllocations, podKey(h.GetNamespace(), h.GetName())).GetRemote()
	default:
		return false
	}
}

// explainRace changes a [Slashable] refusal to [LostRace] if another pod of the pool probably
// signed first. That is assumed if the request has the same slot or target epoch as the key's last
// signature, and pods have joined the key's pool.
func explainRace(txn *memdb.Txn, h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, refusal *Refusal) *Refusal {
	if refusal == nil || refusal.Code != Slashable {
		return refusal
	}
	pool := PoolID(rowByID(txn, tableKeys, h.GetPubkey()))
	a := r.GetAttestation()
	sameSlot := a == nil && r.GetBlock().GetSlot() == h.GetBlock().GetSlot()
	sameTarget := a != nil && a.GetTarget() == h.GetAttestation().GetTarget() && a.GetSource() <= a.GetTarget()
	sameDuty := sameSlot || sameTarget
	if sameDuty && pool != 0 && firstWithPrefix(txn, tablePoolPods, indexOfPool, poolKey(pool)) != nil {
		return refuseLostRace(h.GetPubkey())
	}
	return refusal
}

func (c *invariantChecker) checkShared(k *fsmpb.Key, p *fsmpb.Pool) {
	shared := p.GetSettings().GetCopies() > 0
	unprovenOrReserved := k.GetProofFence() != k.GetFence() || k.GetReservedBy() != ""
	wronglyShared := k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED &&
		(!shared || c.view.SigningHistory(k.GetPubkey()) == nil || unprovenOrReserved)
	leftOut := shared && isUnreservedFree(k)
	if wronglyShared || leftOut {
		c.failf("key %x is %v in a pool with %d copies", k.GetPubkey(), k.GetState(), p.GetSettings().GetCopies())
	}
}
