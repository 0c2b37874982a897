package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const maxObservePods = 1000

// ObservedPods is the value of an ObservePods command: how many observations changed
// something. The others were known, or about an earlier allocation.
type ObservedPods int

// observePods records what a Kubernetes cluster showed of pods that hold keys, or held those
// in quarantine.
func (w *entryTxn) observePods(c *fsmpb.ObservePods) Result {
	if n := len(c.GetPods()); n == 0 || n > maxObservePods {
		return Result{Refusal: refuseObservationCountInvalid(n, maxObservePods)}
	}
	if c.GetKubernetesUid() == "" || len(c.GetKubernetesUid()) > maxName {
		return Result{Refusal: refuseKubernetesMissing()}
	}
	for _, o := range c.GetPods() {
		if no := checkObservation(o); no != nil {
			return Result{Refusal: no}
		}
	}
	changed := 0
	if isRestoreOpen(w.meta) { // the lost history may have had other pods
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
	if no := checkPod(o.GetPod()); no != nil {
		return no
	}
	switch o.GetKind() {
	case fsmpb.PodObservation_KIND_SEEN:
	case fsmpb.PodObservation_KIND_GONE:
		if o.GetCode() == "" {
			return refuseQuarantineReasonMissing(podName(o.GetPod()))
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

// observePod reports whether the observation changed something.
func (w *entryTxn) observePod(kubernetes string, o *fsmpb.PodObservation) bool {
	old := w.allocation(o.GetPod())
	if old.GetPod().GetUid() != o.GetPod().GetUid() || old.GetFence() != o.GetFence() || old.GetProof() != nil {
		return false
	}
	a := copyAllocation(old)
	if o.GetNode() != "" && old.GetNode() == "" { // a pod never moves
		a.Node, a.NodeUid, a.KubernetesUid = truncate(o.GetNode()), truncate(o.GetNodeUid()), kubernetes
	}
	why := releaseReason{code: o.GetCode(), detail: o.GetDetail()}
	if o.GetKind() == fsmpb.PodObservation_KIND_PROVEN {
		if !proofApplies(o, old, kubernetes) {
			return false
		}
		why.proof, why.waitMS = o.GetProof(), o.GetWaitMs()
	}
	if o.GetKind() == fsmpb.PodObservation_KIND_SEEN || why.proof == nil && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		return w.updateHolder(a, old, o)
	}
	w.quarantine(a, why)
	return true
}

// proofApplies reports whether the proof is about this pod. A taint proves something only for
// the machine on which the pod was recorded: another Kubernetes may have a node of the same
// name, and the name may have passed to another machine, whose node has another UID.
func proofApplies(o *fsmpb.PodObservation, a *fsmpb.Allocation, kubernetes string) bool {
	return o.GetProof().GetKind() != fsmpb.Proof_KIND_OUT_OF_SERVICE ||
		a.GetNode() != "" && a.GetNode() == o.GetNode() && a.GetKubernetesUid() == kubernetes &&
			a.GetNodeUid() != "" && a.GetNodeUid() == o.GetNodeUid()
}

// updateHolder records what does not change the state of an allocation, and reports whether it
// is news.
func (w *entryTxn) updateHolder(a, old *fsmpb.Allocation, o *fsmpb.PodObservation) bool {
	action, detail := "allocation.node", a.GetNode()+" of "+a.GetKubernetesUid()+w.holderText(a)
	held := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	if o.GetKind() == fsmpb.PodObservation_KIND_GONE || held {
		a.Code, a.Detail = truncate(o.GetCode()), truncate(o.GetDetail())
	}
	switch {
	case held && a.GetCode() != old.GetCode():
		action, detail = "allocation.holder", plural(len(a.GetKeys()), "key")+w.holderText(a)+because(a.GetCode())
	case o.GetKind() == fsmpb.PodObservation_KIND_GONE:
		action, detail = "allocation.rest", plural(len(a.GetKeys()), "key")+w.holderText(a)+because(o.GetCode())
	}
	if proto.Equal(a, old) {
		return false
	}
	mustInsert(w.txn, tableAllocations, a)
	w.record(action, podName(a.GetPod()), detail)
	return true
}
