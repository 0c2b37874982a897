package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file takes keys back from a pod, and keeps them from other pods while that pod may still
// sign. An allocation is quarantined when it is released, when Kubernetes reports that its pod is
// gone or has terminated, or when its lease expires. These invariants hold:
//
//   - Another pod gets the keys only after a proof of termination, and after the wait that follows
//     the proof. Without a proof, the quarantine does not end, but the same pod may get its keys
//     back.
//   - Only a successor with the same name may skip the wait, and only if it cannot contradict
//     earlier signatures ([keyTxn.successorTakesAll]). It still needs the proof.
//   - For a pod of the remote signer, the state machine creates the proof itself, because that pod
//     never had the secret keys.
//   - The first proof counts. A later one neither shortens nor restarts the wait.
//   - A release or an observation quarantines an allocation only if it has the current fencing
//     token. So a delayed command cannot end a later allocation.
//
// Waits and leases run in cluster time, so a jump of a wall clock does not shorten them.

// release takes a pod's keys back and quarantines them, so that no other pod gets them yet. Ending
// the quarantine takes a proof that the pod can no longer sign, followed by a wait of c.WaitMs in
// cluster time. The proof can come with this command or later. If the command's fencing token is 0,
// release withdraws the pod's pending request instead.
//
// A repeated release is refused with StaleFence or NotFound, and changes nothing. A release that
// specifies a UID never affects another pod with the same name, whatever the fencing token.
func (w keyTxn) release(c *fsmpb.Release) Result {
	if c.GetProof() != nil && !isProof(c.GetProof()) {
		return Result{Refusal: refuseProofInvalid(c.GetProof().GetKind())}
	}
	p := &fsmpb.Pod{Namespace: c.GetNamespace(), Name: c.GetPod()}
	a := w.allocation(p)
	r := w.request(p)
	if uid := c.GetPodUid(); uid != "" {
		if a.GetPod().GetUid() != uid && r.GetPod().GetUid() != uid {
			if w.confirmFormerHolder(c) {
				return Result{}
			}
			return Result{Refusal: refuseUIDNothingToRelease(truncate(uid), p.FullName())}
		}
		a = filterByUID(uid, a)
		r = filterByUID(uid, r)
	}
	switch {
	case a == nil && r == nil:
		return Result{Refusal: refuseNothingToRelease(p.FullName())}
	case c.GetFence() == 0 && r != nil:
		w.withdrawRequest(r)
		if a == nil {
			w.confirmFormerHolder(c)
		}
		return Result{}
	case a == nil:
		return Result{Refusal: refuseOnlyRequested(c.GetFence(), p.FullName())}
	case c.GetFence() != a.GetFence():
		return Result{Refusal: refuseFenceOutdated(c.GetFence(), p.FullName(), a.GetFence())}
	}
	w.quarantine(a, releaseReason{
		code:   c.GetCode(),
		detail: c.GetDetail(),
		proof:  c.GetProof(),
		waitMS: c.GetWaitMs(),
	})
	if a.GetRemote() && w.follows(pausesForgetStoppedPods) {
		w.confirmFormerHolder(c)
	}
	return Result{}
}

// filterByUID returns the allocation or request if it belongs to the UID, and nil otherwise.
func filterByUID[T interface {
	*fsmpb.Allocation | *fsmpb.Request
	GetPod() *fsmpb.Pod
}](uid string, x T) T {
	if x.GetPod().GetUid() != uid {
		return nil
	}
	return x
}

// isProof reports whether a Release may carry this kind of proof. Only the state machine itself may
// create a proof of the kind REMOTE_SIGNER.
func isProof(p *fsmpb.Proof) bool {
	_, known := fsmpb.Proof_Kind_name[int32(p.GetKind())]
	return known &&
		p.GetKind() != fsmpb.Proof_KIND_UNSPECIFIED &&
		p.GetKind() != fsmpb.Proof_KIND_REMOTE_SIGNER
}

// releaseReason says why an allocation ends, and what is known about its holder.
type releaseReason struct {
	code, detail string
	// proof is the proof of termination, or nil if there is none.
	proof *fsmpb.Proof
	// waitMS is how long the quarantine lasts after the proof.
	waitMS uint64
}

// quarantine takes an allocation's keys away from its pod, and keeps them from other pods while
// that pod may still sign. It also withdraws the pod's pending request, so that the pod gets no
// further keys.
//
// The keys are freed at once if there is a proof of termination and no waiting time remains. A pod
// that uses the remote signer never had the secret keys, so it needs neither a proof from the
// caller nor a new waiting period. If reason.code is empty, an allocation that is already in
// quarantine keeps its recorded reason.
func (w keyTxn) quarantine(old *fsmpb.Allocation, reason releaseReason) {
	if r := w.request(old.GetPod()); r.GetPod().GetUid() == old.GetPod().GetUid() {
		w.withdrawRequest(r)
	}
	if old.GetRemote() {
		reason.proof = remoteProof()
		reason.waitMS = 0
		w.signing().rememberRemote(old)
	}
	a := copyAllocation(old)
	held := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	if held {
		w.beginReturnWindow(a)
		// Clear the code and detail. They described the pod while it was running, and do not apply
		// to the quarantine.
		a.Code = ""
		a.Detail = ""
	}
	if reason.code != "" {
		a.Code = truncate(reason.code)
		a.Detail = truncate(reason.detail)
	}
	if held {
		a.State = fsmpb.AllocationState_ALLOCATION_STATE_RESTING
		a.Fence = w.nextFence()
		a.SinceWallMs = w.cmd.GetWallMs()
		w.recordPod(auditaction.AllocationRest, a,
			plural(len(a.GetKeys()), "key")+w.holderText(a)+reasonSuffix(reason.code))
	}
	if reason.proof != nil && a.GetProof() == nil {
		w.recordProof(a, reason)
	}
	if a.GetProof() != nil && (a.GetFreeAtMs() <= w.meta.GetClusterTimeMs() || w.successorTakesAll(a)) {
		w.endQuarantine(a)
		return
	}
	if held {
		w.quarantineKeys(a)
	}
	w.markQuarantineChanged(a)
	mustInsert(w.txn, tableAllocations, a)
}

func (w keyTxn) quarantineKeys(a *fsmpb.Allocation) {
	for _, pubkey := range a.GetKeys() {
		k := copyKey(w.key(pubkey))
		k.State = fsmpb.KeyState_KEY_STATE_RESTING
		w.putKey(k)
	}
}

func reasonSuffix(code string) string {
	if code == "" {
		return ""
	}
	return ", " + truncate(code)
}

// recordProof stores the proof of termination in the allocation, and sets the end of the
// quarantine. It also stores the leader's wall-clock time. The holder cannot have signed after that
// time.
func (w keyTxn) recordProof(a *fsmpb.Allocation, reason releaseReason) {
	a.Proof = &fsmpb.Proof{
		Kind:   reason.proof.GetKind(),
		By:     truncate(reason.proof.GetBy()),
		Detail: truncate(reason.proof.GetDetail()),
		WallMs: w.cmd.GetWallMs(),
		Second: w.clusterSecond(),
	}
	a.FreeAtMs = w.meta.GetClusterTimeMs() + min(reason.waitMS, maxWaitMS)
	for _, pubkey := range a.GetKeys() {
		a.FreeAtMs = max(a.GetFreeAtMs(), w.key(pubkey).GetFreeAtMs())
	}
	w.recordPod(auditaction.AllocationProof, a,
		a.GetProof().GetKind().String()+" by "+a.GetProof().GetBy()+w.holderText(a))
}

// successorTakesAll reports whether a new pod with the same name may take over the allocation's
// keys without waiting for the quarantine to end. The new pod must take all of the keys at once, so
// that none of them reaches another pod early. It must also be unable to contradict earlier
// signatures: it either imports the slashing protection data, or uses the remote signer, which
// treats the keys' history as unknown.
func (w keyTxn) successorTakesAll(a *fsmpb.Allocation) bool {
	r := w.request(a.GetPod())
	n := count32(a.GetKeys())
	if !r.GetBlocked() || r.GetWant() != n || count32(r.GetReserved()) != n {
		return false
	}
	getsKeystoresSafely := r.GetSlashingProtection() && !w.anyPaused(a.GetKeys())
	return r.GetRemote() || getsKeystoresSafely
}

// maxWaitMS caps waiting periods, so that adding one to the cluster time cannot overflow.
const maxWaitMS = 1 << 50

// endQuarantine frees the keys of an allocation whose holder is proven to have stopped, and
// unblocks the request of a newer pod with the same name.
func (w keyTxn) endQuarantine(a *fsmpb.Allocation) {
	mustDelete(w.txn, tableAllocations, a)
	w.markPoolChanged(a.GetPool())
	w.unblockRequest(a.GetPod())
	keys := make([]*fsmpb.Key, len(a.GetKeys()))
	for i, pubkey := range a.GetKeys() {
		k := copyKey(w.key(pubkey))
		k.Holder = nil
		k.ProofFence = k.GetFence()
		k.ProvenWallMs = max(k.GetProvenWallMs(), a.GetProof().GetWallMs())
		// The key has a later proof of its own if it ran elsewhere, and was confirmed as stopped
		// during this quarantine.
		hasLaterProof := w.follows(useElsewhereIsWaitedOut) &&
			k.GetProvenSecond() > a.GetProof().GetSecond()
		if !a.GetRemote() && !hasLaterProof {
			k.ProvenSecond = a.GetProof().GetSecond()
		}
		k.FreeAtMs = 0
		if w.follows(keysKeepTheirWait) && a.GetFreeAtMs() > w.meta.GetClusterTimeMs() {
			// The quarantine is being cut short for a new pod with the same name. All other pods
			// must still wait for its regular end, so store that time in the key.
			k.FreeAtMs = a.GetFreeAtMs()
		}
		keys[i] = k
	}
	w.recordKeys(auditaction.AllocationFree, a.GetPod().FullName(), a.GetKeys(), w.holderText(a),
		w.view().PoolName(a.GetPool()))
	w.free(keys)
	// A successor may skip the wait for its predecessor, but not the wait for a signer outside the
	// cluster.
	successor := w.allocation(a.GetPod())
	if successor != nil && a.GetWithheldUntilMs() > w.meta.GetClusterTimeMs() {
		w.prolongWait(copyAllocation(successor), a.GetWithheldUntilMs())
	}
	w.forgetKeystores(a)
}

// unblockRequest lets a pod's request for keys proceed. A request is blocked while another pod with
// the same name but a different UID still has an allocation.
func (w keyTxn) unblockRequest(p *fsmpb.Pod) {
	if r := w.request(p); r.GetBlocked() {
		r = copyRequest(r)
		r.Blocked = false
		w.markPoolChanged(r.GetPool())
		mustInsert(w.txn, tableRequests, r)
	}
}

// CodeLeaseExpired is the code of allocations that are quarantined because their lease expired.
const CodeLeaseExpired = "lease-expired"

// maxLeaseMS caps the duration of a lease, so that adding it to the cluster time cannot overflow.
const maxLeaseMS = 1 << 50

// renewLease extends the lease of a pod's allocation to the given duration from now, or starts a
// lease. It never shortens one. The result is the cluster time at which the lease expires.
//
// The command is refused with StaleFence or NotFound if the keys are in quarantine or if the UID or
// fence differs. The pod must then stop signing. As an exception, keys that are in quarantine only
// because the lease expired return to the pod, which is still their holder.
func (w keyTxn) renewLease(c *fsmpb.RenewLease) Result {
	if refusal := checkPod(c.GetPod()); refusal != nil {
		return Result{Refusal: refusal}
	}
	if d := c.GetDurationMs(); d == 0 || d > maxLeaseMS {
		return Result{Refusal: refuseLeaseInvalid(d)}
	}
	old := w.allocation(c.GetPod())
	if old.GetPod().GetUid() == c.GetPod().GetUid() &&
		c.GetFence() == 0 &&
		old.GetCode() == CodeLeaseExpired {
		old = w.resumeHolding(old)
	}
	switch {
	case old.GetPod().GetUid() != c.GetPod().GetUid():
		return Result{
			Refusal: refuseUIDHoldsNothing(truncate(c.GetPod().GetUid()), c.GetPod().FullName()),
		}
	case old.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_HELD:
		return Result{Refusal: refuseKeysInQuarantine(c.GetPod().FullName())}
	case c.GetFence() != 0 && c.GetFence() != old.GetFence():
		return Result{Refusal: refuseFenceOutdated(c.GetFence(), c.GetPod().FullName(), old.GetFence())}
	}
	a := copyAllocation(old)
	a.LeaseUntilMs = max(a.GetLeaseUntilMs(), w.meta.GetClusterTimeMs()+c.GetDurationMs())
	a.LeaseWaitMs = min(c.GetWaitMs(), maxWaitMS)
	mustInsert(w.txn, tableAllocations, a)
	if old.GetLeaseUntilMs() == 0 {
		w.recordPod(auditaction.LeaseBegin, a,
			plural(len(a.GetKeys()), "key")+w.holderText(a))
	}
	return Result{Value: a.GetLeaseUntilMs()}
}

// endLeases treats each expired lease as a proof of termination. That is safe because a holder
// stops signing long before its lease expires.
func (w keyTxn) endLeases() {
	for {
		a := lowestRow(w.txn, tableAllocations, indexLease)
		if a == nil || a.GetLeaseUntilMs() > w.meta.GetClusterTimeMs() {
			return
		}
		code := ""
		detail := ""
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			code = CodeLeaseExpired
			detail = "the holder's lease was not renewed"
		}
		w.quarantine(a, releaseReason{
			code:   code,
			detail: detail,
			waitMS: a.GetLeaseWaitMs(),
			proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_LEASE_EXPIRED, By: "cluster time"},
		})
	}
}

const maxPodObservations = 1000

// ObservedPods is the result of an ObservePods command. It counts the observations that changed the
// state. The others were already known, or referred to an earlier allocation.
type ObservedPods int

// observePods records what Kubernetes reported about pods that have an allocation.
func (w keyTxn) observePods(c *fsmpb.ObservePods) Result {
	if n := len(c.GetPods()); n == 0 || n > maxPodObservations {
		return Result{Refusal: refuseObservationCountInvalid(n, maxPodObservations)}
	}
	if c.GetKubernetesUid() == "" || len(c.GetKubernetesUid()) > maxName {
		return Result{Refusal: refuseKubernetesMissing()}
	}
	for _, o := range c.GetPods() {
		if refusal := checkObservation(o); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	changed := 0
	if isRestoreOpen(w.meta) {
		// The state was restored from a backup, so ignore the observations until an operator
		// confirms the restore. The end of a pod does not prove that its keys are unused: other
		// pods may have received them after the backup was made.
		return Result{Value: ObservedPods(0)}
	}
	for _, o := range c.GetPods() {
		if w.observePod(c.GetKubernetesUid(), o) {
			changed++
		}
	}
	return Result{Value: ObservedPods(changed)}
}

func checkObservation(o *fsmpb.PodObservation) *Refusal {
	if refusal := checkPod(o.GetPod()); refusal != nil {
		return refusal
	}
	switch o.GetKind() {
	case fsmpb.PodObservation_KIND_SEEN:
	case fsmpb.PodObservation_KIND_GONE:
		if o.GetCode() == "" {
			return refuseQuarantineReasonMissing(o.GetPod().FullName())
		}
	case fsmpb.PodObservation_KIND_PROVEN:
		switch o.GetProof().GetKind() {
		case fsmpb.Proof_KIND_POD_TERMINATED, fsmpb.Proof_KIND_OUT_OF_SERVICE:
		default:
			return refusePodProofInvalid(o.GetProof().GetKind())
		}
	default:
		return refuseObservationKindUnknown(o.GetKind())
	}
	return nil
}

// observePod applies one observation, and reports whether it changed the state.
func (w keyTxn) observePod(kubernetes string, o *fsmpb.PodObservation) bool {
	old := w.allocation(o.GetPod())
	if old.GetPod().GetUid() != o.GetPod().GetUid() ||
		old.GetFence() != o.GetFence() ||
		old.GetProof() != nil {
		return false
	}
	a := copyAllocation(old)
	if o.GetNode() != "" && old.GetNode() == "" {
		// A pod never changes its Kubernetes node, so the first one seen is kept.
		a.Node = truncate(o.GetNode())
		a.NodeUid = truncate(o.GetNodeUid())
		a.KubernetesUid = kubernetes
	}
	reason := releaseReason{code: o.GetCode(), detail: o.GetDetail()}
	if o.GetKind() == fsmpb.PodObservation_KIND_PROVEN {
		if !proofApplies(o, old, kubernetes) {
			return false
		}
		reason.proof = o.GetProof()
		reason.waitMS = o.GetWaitMs()
	}
	stillUnproven := reason.proof == nil &&
		a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING
	if o.GetKind() == fsmpb.PodObservation_KIND_SEEN || stillUnproven {
		return w.updateHolder(a, old, o)
	}
	w.quarantine(a, reason)
	return true
}

// proofApplies reports whether the proof of termination is valid for this pod. An out-of-service
// taint counts only for the Kubernetes node on which the pod was recorded. Comparing the node's
// name is not enough. Another Kubernetes cluster may have a node with that name, and a new machine
// may have reused the name with a different UID.
func proofApplies(o *fsmpb.PodObservation, a *fsmpb.Allocation, kubernetes string) bool {
	onHoldersNode := a.GetNode() != "" &&
		a.GetNode() == o.GetNode() &&
		a.GetKubernetesUid() == kubernetes &&
		a.GetNodeUid() != "" &&
		a.GetNodeUid() == o.GetNodeUid()
	return o.GetProof().GetKind() != fsmpb.Proof_KIND_OUT_OF_SERVICE || onHoldersNode
}

// updateHolder stores details about an allocation's pod, such as its Kubernetes node, without
// starting or ending a quarantine. It reports whether anything changed.
func (w keyTxn) updateHolder(a, old *fsmpb.Allocation, o *fsmpb.PodObservation) bool {
	action := auditaction.AllocationNode
	detail := a.GetNode() + " of " + a.GetKubernetesUid() + w.holderText(a)
	held := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	if o.GetKind() == fsmpb.PodObservation_KIND_GONE || held {
		a.Code = truncate(o.GetCode())
		a.Detail = truncate(o.GetDetail())
	}
	switch {
	case held && a.GetCode() != old.GetCode():
		action = auditaction.AllocationHolder
		detail = plural(len(a.GetKeys()), "key") + w.holderText(a) + reasonSuffix(a.GetCode())
	case o.GetKind() == fsmpb.PodObservation_KIND_GONE:
		action = auditaction.AllocationRest
		detail = plural(len(a.GetKeys()), "key") + w.holderText(a) + reasonSuffix(o.GetCode())
	}
	if proto.Equal(a, old) {
		return false
	}
	mustInsert(w.txn, tableAllocations, a)
	w.recordPod(action, a, detail)
	return true
}
