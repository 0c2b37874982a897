package podproof

// These codes say why keys are in quarantine, or why a pod that is being deleted still holds them.
// The codes are stable: they appear in the state, in metrics and in Events, and programs may use
// them.
const (
	// CodeGone means that the pod was deleted before its termination was observed.
	CodeGone = "pod-gone"
	// CodeForceDeleted means that the pod was deleted while its containers were running.
	CodeForceDeleted = "force-deleted"
	// CodeCollected means that the pod garbage collector deleted the pod, because its Kubernetes
	// node no longer exists.
	CodeCollected = "pod-collected"
	// CodeReplaced means that a pod with another UID now has the pod's name.
	CodeReplaced = "pod-replaced"
	// CodeContainerUnknown means that the pod has a terminal phase, but there is no proof that all
	// its containers terminated.
	CodeContainerUnknown = "container-unknown"
	// CodeNodeUnreachable means that the pod is being deleted, and its Kubernetes node is not
	// ready.
	CodeNodeUnreachable = "node-unreachable"
	// CodeReleased means that the pod itself or an operator released the keys. That does not prove
	// that the pod has stopped signing.
	CodeReleased = "released"
	// CodeOtherKubernetes means that the connected Kubernetes cluster is not the one in which the
	// pod ran.
	CodeOtherKubernetes = "other-kubernetes"
	// CodeRestored means that a backup was restored, and what happened to the pod since then is
	// unknown.
	CodeRestored = "restored"
)

// Holder is a pod whose keys are in quarantine, or that is being deleted and still holds keys.
type Holder struct {
	Namespace, Name, UID string
	// Node is the Kubernetes node that was recorded for the pod, and NodeUID is the UID of its Node
	// object. An out-of-service taint on the node proves that the pod has stopped only if both
	// fields are known.
	Node, NodeUID string
	// Lease says when the holder's lease expires, such as "in 3m0s". It is empty without a lease.
	Lease string
}

// EndedBy lists, for operators, the events that would end a quarantine with this code. For a pod
// that is being deleted, it lists the events that would release the pod's keys. The most likely
// event comes first. The last entry is the command by which an operator confirms that the pod has
// stopped, which always works. That entry is left out after a restore, because the pod is probably
// still signing.
func EndedBy(code string, h Holder) (list []string) {
	taint := ""
	if h.Node != "" && h.NodeUID != "" {
		taint = "the taint node.kubernetes.io/out-of-service on Kubernetes node " + h.Node +
			", after it is switched off"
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
		taint = "" // The pod's Kubernetes node no longer exists and cannot be tainted.
	}
	if h.Lease != "" {
		list = append(list, "expiry of its lease, "+h.Lease)
	}
	if taint != "" {
		list = append(list, taint)
	}
	return append(list,
		"keysteward release --confirm-stopped --namespace "+h.Namespace+" --pod "+h.Name+" --pod-uid "+h.UID)
}
