package podproof

// Why keys are in quarantine, or why a pod that is being deleted still holds them. The codes are
// stable: they are in the state, in metrics and in Events, and programs may use them.
const (
	// CodeGone: the pod was deleted before its termination was observed.
	CodeGone = "pod-gone"
	// CodeForceDeleted: the pod was deleted while its containers were running.
	CodeForceDeleted = "force-deleted"
	// CodeCollected: the pod garbage collector deleted it, because its Kubernetes node no longer
	// exists.
	CodeCollected = "pod-collected"
	// CodeReplaced: a pod with another UID has the name.
	CodeReplaced = "pod-replaced"
	// CodeContainerUnknown: the pod terminated, but not provably all of its containers.
	CodeContainerUnknown = "container-unknown"
	// CodeNodeUnreachable: the pod is being deleted, and its Kubernetes node is not ready.
	CodeNodeUnreachable = "node-unreachable"
	// CodeReleased: the holder or an operator released the keys, which is no proof.
	CodeReleased = "released"
	// CodeOtherKubernetes: the connected Kubernetes cluster is not the one in which the pod ran.
	CodeOtherKubernetes = "other-kubernetes"
	// CodeRestored: a backup was restored, and what happened to the pod since then is unknown.
	CodeRestored = "restored"
)

// Holder is a pod whose keys are in quarantine, or that is being deleted and still holds keys.
type Holder struct {
	Namespace, Name, UID string
	// Node is the recorded Kubernetes node of the pod, NodeUID the UID of the node's object. The
	// out-of-service taint is proof only if both are known.
	Node, NodeUID string
	// Lease says when the holder's lease expires, such as "in 3m0s"; empty without a lease.
	Lease string
}

// EndedBy returns what would end a quarantine with this code, or let a pod that is being deleted
// release its keys: the most likely first, and last the operator's confirmation, which always does.
// That is not offered after a restore: the pod probably still signs.
func EndedBy(code string, h Holder) (list []string) {
	taint := ""
	if h.Node != "" && h.NodeUID != "" {
		taint = "the taint node.kubernetes.io/out-of-service on Kubernetes node " + h.Node + ", after it is switched off"
	}
	switch code {
	case CodeReleased:
		list = append(list, "proof from Kubernetes that all its containers terminated, after the pod is deleted")
	case CodeRestored:
		return []string{
			"the pod's next key request, after the restore is confirmed (restart the pod then)",
			"proof of its termination, if it no longer runs (runbook: Restore a backup)",
		}
	case CodeNodeUnreachable:
		list = append(list, "recovery of the Kubernetes node, which then stops the pod")
	case CodeOtherKubernetes:
		list = append(list, "reconnection to the Kubernetes cluster in which the pod ran")
		taint = ""
	case CodeCollected:
		taint = "" // its Kubernetes node no longer exists and cannot be tainted
	}
	if h.Lease != "" {
		list = append(list, "expiry of its lease, "+h.Lease)
	}
	if taint != "" {
		list = append(list, taint)
	}
	return append(list, "keysteward release --confirm-stopped --namespace "+h.Namespace+" --pod "+h.Name+" --pod-uid "+h.UID)
}
