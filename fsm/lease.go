package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// CodeLeaseExpired is the code of allocations that are quarantined because their lease expired.
const CodeLeaseExpired = "lease-expired"

// maxLeaseMS keeps sums of cluster time within 64 bits.
const maxLeaseMS = 1 << 50

// renewLease extends the lease of a pod's allocation to its duration from now, and begins one
// if there was none. It is refused with StaleFence or NotFound for keys in quarantine, another
// UID or another fence: the pod must stop signing. Keys that are quarantined only because the
// lease expired return to the pod, which is still their holder. The value is the cluster time
// at which the lease expires.
func (w *entryTxn) renewLease(c *fsmpb.RenewLease) Result {
	if no := checkPod(c.GetPod()); no != nil {
		return Result{Refusal: no}
	}
	if d := c.GetDurationMs(); d == 0 || d > maxLeaseMS {
		return Result{Refusal: refuseLeaseInvalid(d)}
	}
	old := w.allocation(c.GetPod())
	if old.GetPod().GetUid() == c.GetPod().GetUid() && c.GetFence() == 0 && old.GetCode() == CodeLeaseExpired {
		old = w.resumeHolding(old)
	}
	switch {
	case old.GetPod().GetUid() != c.GetPod().GetUid():
		return Result{Refusal: refuseUIDHoldsNothing(truncate(c.GetPod().GetUid()), podName(c.GetPod()))}
	case old.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_HELD:
		return Result{Refusal: refuseKeysInQuarantine(podName(c.GetPod()))}
	case c.GetFence() != 0 && c.GetFence() != old.GetFence():
		return Result{Refusal: refuseFenceOutdated(c.GetFence(), podName(c.GetPod()), old.GetFence())}
	}
	a := copyAllocation(old)
	a.LeaseUntilMs = max(a.GetLeaseUntilMs(), w.meta.GetClusterTimeMs()+c.GetDurationMs())
	a.LeaseWaitMs = min(c.GetWaitMs(), maxWaitMS)
	mustInsert(w.txn, tableAllocations, a)
	if old.GetLeaseUntilMs() == 0 {
		w.record("lease.begin", podName(a.GetPod()), plural(len(a.GetKeys()), "key")+w.holderText(a))
	}
	return Result{Value: a.GetLeaseUntilMs()}
}

// endLeases takes an expired lease as proof of termination: the holder stops signing long
// before.
func (w *entryTxn) endLeases() {
	for {
		a := lowest[*fsmpb.Allocation](w.txn, tableAllocations, indexLease)
		if a == nil || a.GetLeaseUntilMs() > w.meta.GetClusterTimeMs() {
			return
		}
		code, detail := "", ""
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			code, detail = CodeLeaseExpired, "the holder's lease was not renewed"
		}
		w.quarantine(a, releaseReason{
			code: code, detail: detail, waitMS: a.GetLeaseWaitMs(),
			proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_LEASE_EXPIRED, By: "cluster time"},
		})
	}
}
