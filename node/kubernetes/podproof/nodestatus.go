package podproof

import (
	"slices"

	core "k8s.io/api/core/v1"
)

// NodeStatus is the relevant status of a Kubernetes node. The zero value means that nothing is
// known.
type NodeStatus struct {
	Name string
	// UID is the UID of the Node object. It matters because another machine may register under the
	// same name.
	UID string
	// Known means that the Node object exists.
	Known bool
	// Ready means that the condition Ready is true: the kubelet has recently reported that it is
	// ready.
	Ready bool
	// OutOfService means that the Kubernetes node has the taint node.kubernetes.io/out-of-service.
	// An operator sets this taint to confirm that the node is switched off.
	OutOfService bool
}

// ReadNode extracts the status of a Kubernetes node. The result keeps no reference to the Node
// object.
func ReadNode(node *core.Node) NodeStatus {
	return NodeStatus{
		Name: node.Name, UID: string(node.UID), Known: true,
		Ready: slices.ContainsFunc(node.Status.Conditions, func(c core.NodeCondition) bool {
			return c.Type == core.NodeReady && c.Status == core.ConditionTrue
		}),
		OutOfService: slices.ContainsFunc(node.Spec.Taints, func(t core.Taint) bool {
			return t.Key == core.TaintNodeOutOfService
		}),
	}
}
