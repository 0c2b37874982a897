package pods

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// specificity ranks the reason codes of a quarantine by how much they say about what happened to
// the pod. The code that is stored in an allocation is replaced only by a more specific one.
func specificity(code string) int {
	switch code {
	case "":
		return 0
	case podproof.CodeReleased, podproof.CodeRestored:
		return 1
	case podproof.CodeGone:
		return 2
	case podproof.CodeReplaced:
		return 3
	}
	return 4
}

// newObservation turns a decision about a pod into an observation to propose for the pod's
// allocation. It returns nil if the replicated state needs no update. Proposing the same
// observation twice is harmless.
func newObservation(
	a *fsmpb.Allocation, e podproof.Evidence, d podproof.Decision, identity string,
) *fsmpb.PodObservation {
	if a.GetProof() != nil {
		return nil
	}
	o := &fsmpb.PodObservation{Pod: a.GetPod(), Fence: a.GetFence(), Detail: d.Detail}
	// Record the pod's Kubernetes node, because an out-of-service taint on that node can prove that
	// the pod has stopped. Skip this for a pod that tolerates the taint, because the taint then
	// proves nothing.
	if !e.LastStatus.ToleratesOutOfService {
		o.NodeUid = nodeUIDOf(e)
		o.Node = e.LastStatus.Node
	}
	if d.Kind == podproof.Terminated {
		return withProof(o, fsmpb.Proof_KIND_POD_TERMINATED)
	}
	if a.GetKubernetesUid() != "" && a.GetKubernetesUid() != identity {
		return nil
	}
	nodeIsNew := o.GetNode() != "" && a.GetNode() == ""
	switch {
	case d.Kind == podproof.OutOfService:
		if a.GetNode() == o.GetNode() {
			o.NodeUid = e.NodeUID
			return withProof(o, fsmpb.Proof_KIND_OUT_OF_SERVICE)
		}
	case losesKeysWithoutProof(a, d):
		isHeld := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
		if isHeld || specificity(d.Code) > specificity(a.GetCode()) {
			o.Kind = fsmpb.PodObservation_KIND_GONE
			o.Code = d.Code
			return o
		}
	case e.Presence == podproof.Present && (nodeIsNew || terminatingChanged(a, d)):
		o.Kind = fsmpb.PodObservation_KIND_SEEN
		o.Code = d.Code
		return o
	}
	return nil
}

// losesKeysWithoutProof reports whether the pod loses its keys although there is no proof that it
// has stopped. There are two cases:
//
//   - The decision d calls for a quarantine.
//   - The pod uses the remote signer, and is being deleted on an unreachable Kubernetes node. It
//     may still run, but the signer refuses its requests once it has lost its keys.
func losesKeysWithoutProof(a *fsmpb.Allocation, d podproof.Decision) bool {
	remotePodIsCutOff := a.GetRemote() && d.Code == podproof.CodeNodeUnreachable
	return d.Kind == podproof.Quarantine || remotePodIsCutOff
}

// terminatingChanged reports whether the allocation's reason code must be updated to d.Code. While
// a pod holds its keys, that code says why the pod's termination is delayed. The result is false
// once the pod has lost its keys.
func terminatingChanged(a *fsmpb.Allocation, d podproof.Decision) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD && a.GetCode() != d.Code
}

// nodeUIDOf returns the UID of the pod's Kubernetes node. It returns "" once the pod no longer
// exists, because another Kubernetes node may have taken the name by then.
func nodeUIDOf(e podproof.Evidence) string {
	if e.Presence != podproof.Present {
		return ""
	}
	return e.NodeStatus.UID
}

func withProof(o *fsmpb.PodObservation, kind fsmpb.Proof_Kind) *fsmpb.PodObservation {
	o.Kind = fsmpb.PodObservation_KIND_PROVEN
	o.Proof = &fsmpb.Proof{Kind: kind, Detail: o.GetDetail()}
	o.Detail = ""
	return o
}

// otherClusterObservation handles an allocation whose pod ran in a different Kubernetes cluster
// than the connected one. The connected cluster knows nothing about that pod, and a misconfigured
// address must not put all keys into quarantine. So the result is nil unless a new pod with the
// same name is waiting for the keys. In that case the observation quarantines the keys, which lets
// the new pod learn why it has to wait.
func otherClusterObservation(view *fsm.View, a *fsmpb.Allocation, identity string) *fsmpb.PodObservation {
	if a.GetKubernetesUid() == "" || a.GetKubernetesUid() == identity || a.GetProof() != nil ||
		a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_HELD ||
		!view.Request(a.GetPod().GetNamespace(), a.GetPod().GetName()).GetBlocked() {
		return nil
	}
	return &fsmpb.PodObservation{
		Kind: fsmpb.PodObservation_KIND_GONE, Pod: a.GetPod(), Fence: a.GetFence(), Code: podproof.CodeOtherKubernetes,
		Detail: "the pod ran in Kubernetes cluster " + a.GetKubernetesUid() + ", but this one is " + identity,
	}
}
