package podproof

// Presence says whether the pod's object exists.
type Presence int

const (
	// Unknown means that the pod could not be read, or has not been read yet.
	Unknown Presence = iota
	// Present means that the object exists.
	Present
	// Deleted means that a watch reported the deletion, with the object's last state.
	Deleted
	// Gone means that a consistent read found no pod with the name.
	Gone
	// Replaced means that a watch or a consistent read found a pod with the same name and another
	// UID.
	Replaced
)

// Evidence is everything known about a pod.
type Evidence struct {
	Presence Presence
	// LastStatus is the last known status of the pod, if any. Decide ignores it if it belongs to a
	// pod with another UID.
	LastStatus PodStatus
	// NodeStatus is the current status of the pod's Kubernetes node, or zero if unknown. The node
	// is looked up by name, so the status may belong to a new node that has taken over the name.
	NodeStatus NodeStatus
	// NodeUID is the UID of the pod's Kubernetes node, as recorded in the pod's allocation. It is
	// empty if unknown.
	NodeUID string
}

// Kind is the kind of a [Decision].
type Kind int

const (
	// Nothing means that the pod runs, or nothing is known.
	Nothing Kind = iota
	// Terminating means that the pod is being deleted, and holds its keys until it has terminated.
	Terminating
	// Quarantine means that the pod no longer exists, but may still sign.
	Quarantine
	// Terminated means that the pod's containers provably terminated.
	Terminated
	// OutOfService means that an operator confirmed with a taint that the pod's Kubernetes node is
	// switched off.
	OutOfService
)

func (k Kind) String() string {
	return [...]string{"none", "terminating", "quarantine", "terminated", "out-of-service"}[k]
}

// IsProof reports whether this kind of decision proves that the pod can no longer sign.
func (k Kind) IsProof() bool { return k == Terminated || k == OutOfService }

// Decision says what the evidence means for a pod's keys. Code and Detail give the reason for a
// quarantine, or say why a pod that is being deleted has not terminated. If the pod is proven to
// have stopped, Detail says what was observed.
type Decision struct {
	Kind         Kind
	Code, Detail string
}

// Decide decides what the evidence proves about the pod with this UID. A LastStatus that proves
// termination remains proof, even if the pod is later deleted or replaced, or its Kubernetes node
// changes.
func Decide(uid string, e Evidence) Decision {
	if uid == "" || e.LastStatus.UID != uid {
		e.LastStatus = PodStatus{}
		e.NodeStatus = NodeStatus{}
		e.NodeUID = ""
	}
	switch last := e.LastStatus; {
	case e.Presence == Unknown:
		return Decision{}
	case last.UID == "" && (e.Presence == Present || e.Presence == Deleted):
		return Decision{} // The known status belongs to another pod.
	case last.Terminated:
		return Decision{Terminated, "", "all its containers terminated" + onNode(last.Node)}
	case e.Presence == Deleted && last.NeverBound:
		return Decision{Terminated, "", "never bound to a Kubernetes node"}
	case e.outOfService():
		return Decision{
			OutOfService, "",
			"Kubernetes node " + last.Node + " is not ready and has the taint node.kubernetes.io/out-of-service",
		}
	case e.Presence == Present:
		return e.decidePresent()
	default:
		return e.decideAbsent()
	}
}

// outOfService reports whether the out-of-service taint proves that the pod has stopped. Two things
// must hold: an operator has confirmed with the taint that the pod's Kubernetes node is switched
// off, and the node will not restart the pod when it comes back. The taint must be on the same node
// that was recorded for the pod, not on a new node with the same name.
func (e *Evidence) outOfService() bool {
	last := e.LastStatus
	node := e.NodeStatus
	return last.Node != "" && node.Name == last.Node && node.Known && e.NodeUID != "" && node.UID == e.NodeUID &&
		node.OutOfService && !node.Ready && !last.ToleratesOutOfService && !last.Mirror &&
		(e.Presence != Present || last.Deleting)
}

func (e *Evidence) decidePresent() Decision {
	last := e.LastStatus
	switch {
	case !last.Deleting:
		return Decision{}
	case last.GarbageCollected:
		return Decision{Quarantine, CodeCollected, "being deleted by the pod garbage collector" + onNode(last.Node)}
	case last.TerminalPhase:
		return Decision{Quarantine, CodeContainerUnknown, last.UnprovenReason}
	case e.NodeStatus.Known && !e.NodeStatus.Ready:
		return Decision{
			Terminating, CodeNodeUnreachable, "being deleted, and Kubernetes node " + last.Node + " is not ready",
		}
	}
	return Decision{Kind: Terminating}
}

func (e *Evidence) decideAbsent() Decision {
	last := e.LastStatus
	switch {
	case e.Presence == Deleted && last.GarbageCollected:
		return Decision{
			Quarantine, CodeCollected,
			"deleted by the pod garbage collector" + onNode(last.Node) + ", which does not prove termination",
		}
	case e.Presence == Deleted && last.TerminalPhase:
		return Decision{Quarantine, CodeContainerUnknown, "deleted" + onNode(last.Node) + ": " + last.UnprovenReason}
	case e.Presence == Deleted:
		return Decision{
			Quarantine, CodeForceDeleted, "force-deleted" + onNode(last.Node) + " before its containers terminated",
		}
	case e.Presence == Replaced:
		return Decision{
			Quarantine, CodeReplaced,
			"replaced by a pod with another UID; termination" + onNode(last.Node) + " not observed",
		}
	}
	return Decision{Quarantine, CodeGone, "deleted from Kubernetes; termination" + onNode(last.Node) + " not observed"}
}

func onNode(node string) string {
	if node == "" {
		return ""
	}
	return " on Kubernetes node " + node
}
