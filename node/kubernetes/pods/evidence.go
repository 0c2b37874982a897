package pods

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// confirmationValidFor is how long we trust a consistent read that found a Kubernetes node to be
// out of service.
const confirmationValidFor = 10 * time.Second

// absence is the result of a consistent read that found a pod deleted or replaced.
type absence struct {
	name     podName
	presence podproof.Presence // presence is Gone or Replaced.
}

// evidence returns what the watcher knows about the allocation's pod. identity names the Kubernetes
// cluster that the evidence must come from. needsRead is true if the pod is missing from the
// watcher's list although no deletion was observed. The caller must then schedule a read of the pod
// with Watcher.confirm.
func (w *Watcher) evidence(a *fsmpb.Allocation, identity string) (e podproof.Evidence, needsRead bool) {
	pod := a.GetPod()
	w.mu.RLock()
	defer w.mu.RUnlock()
	l := w.listWatchOf(pod.GetNamespace())
	if l == nil || !l.synced || w.identity != identity {
		return e, false
	}
	past := w.pastPods[pod.GetUid()]
	absent := w.absent[pod.GetUid()]
	listed := w.pods[podName{pod.GetNamespace(), pod.GetName()}]
	switch {
	case past != nil && past.deleted:
		e.Presence = podproof.Deleted
		e.LastStatus = past.last
	case listed != nil && listed.UID == pod.GetUid():
		e.LastStatus = *listed
		e.Presence = podproof.Present
	case absent.presence == podproof.Unknown:
		return e, true
	default:
		e.LastStatus = w.lastStatusOf(a, past)
		e.Presence = absent.presence
	}
	if w.nodes().synced {
		e.NodeStatus = w.nodeStatuses[e.LastStatus.Node]
	}
	if a.GetNode() == e.LastStatus.Node {
		e.NodeUID = a.GetNodeUid()
	}
	return e, false
}

// lastStatusOf returns the last status of a deleted pod. If this Keysteward node never saw the pod,
// it builds a status from the allocation.
//
// Such a status leaves ToleratesOutOfService false, which is safe. If the pod did tolerate the
// out-of-service taint, its allocation names no Kubernetes node, so the taint cannot be taken as
// proof that the pod has stopped.
func (w *Watcher) lastStatusOf(a *fsmpb.Allocation, past *pastPod) podproof.PodStatus {
	if past != nil {
		return past.last
	}
	s := podproof.PodStatus{Namespace: a.GetPod().GetNamespace(), Name: a.GetPod().GetName(), UID: a.GetPod().GetUid()}
	if a.GetKubernetesUid() == w.identity {
		s.Node = a.GetNode()
	}
	return s
}

// confirmPodGone checks with a consistent read whether a pod that is missing from the watcher's
// list still exists. If the pod was deleted or replaced, it records this in w.absent and returns
// true.
func (w *Watcher) confirmPodGone(ctx context.Context, pod *fsmpb.Pod) (deleted bool, err error) {
	w.mu.RLock()
	before := w.identity
	w.mu.RUnlock()
	found, err := w.client.pod(ctx, pod.GetNamespace(), pod.GetName())
	presence := podproof.Replaced
	switch {
	case apierrors.IsNotFound(err):
		presence = podproof.Gone
	case err != nil:
		return false, fmt.Errorf("read pod %s: %w", pod.FullName(), err)
	case string(found.UID) == pod.GetUid():
		return false, nil
	}
	// Check the cluster's identity again, because the response may have come from a different
	// Kubernetes cluster than the list of pods did.
	after, err := w.client.identity(ctx)
	if err != nil {
		return false, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if after != before || after != w.identity {
		return false, fmt.Errorf("connected to another Kubernetes cluster: %s, not %s", after, before)
	}
	w.absent[pod.GetUid()] = absence{podName{pod.GetNamespace(), pod.GetName()}, presence}
	return true, nil
}

// confirmation records that a consistent read found a Kubernetes node out of service and not ready.
type confirmation struct {
	uid string
	at  time.Time
}

// isConfirmedOutOfService reports whether a recent consistent read confirmed that exactly this
// Kubernetes node is out of service and not ready. The watch alone is not enough: it may be
// outdated, and the Kubernetes node may be running again.
func (w *Watcher) isConfirmedOutOfService(status podproof.NodeStatus) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	confirmed, known := w.confirmedOutOfService[status.Name]
	return known && confirmed.uid == status.UID && w.cfg.now().Sub(confirmed.at) < confirmationValidFor
}

// isNodeKnown reports whether the caller can stop waiting for information about the pod's
// Kubernetes node.
//
// known is true once the node has been looked up, even if it does not exist. It is also true if
// Keysteward lacks permission to read nodes, because the caller would otherwise wait forever.
// canRead is true if a direct read of the node may help, since the node watch can lag slightly
// behind the pod watch.
func (w *Watcher) isNodeKnown(e podproof.Evidence) (known, canRead bool) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	nodes := w.nodes()
	return e.NodeStatus.Name != "" || nodes.problem.code == CodeForbidden, nodes.synced
}

// confirmNode fetches a Kubernetes node with a consistent read and stores its status. If the node
// is out of service and not ready, confirmNode records that for isConfirmedOutOfService.
func (w *Watcher) confirmNode(ctx context.Context, name string) error {
	w.mu.RLock()
	before := w.identity
	watched := w.nodeStatuses[name]
	w.mu.RUnlock()
	asked := w.cfg.now()
	status := podproof.NodeStatus{Name: name}
	node, err := w.client.api.Nodes().Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		status = podproof.ReadNode(node)
	} else if !apierrors.IsNotFound(err) {
		return fmt.Errorf("read Kubernetes node %s: %w", name, err)
	}
	after, err := w.client.identity(ctx)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case after != before || after != w.identity:
		return fmt.Errorf("connected to another Kubernetes cluster: %s, not %s", after, before)
	case w.nodeStatuses[name] != watched:
		// The watch reported a change during the read, and that may be newer than the answer. The
		// control loop asks for another read if it still needs one.
		delete(w.confirmedOutOfService, name)
		return nil
	case status.Known && status.OutOfService && !status.Ready:
		w.confirmedOutOfService[name] = confirmation{status.UID, asked}
	default:
		delete(w.confirmedOutOfService, name)
	}
	w.putNodeLocked(&status)
	return nil
}

// relist lists the pods of a namespace again.
func (w *Watcher) relist(namespace string) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if l := w.listWatchOf(namespace); l != nil && l.restart != nil {
		l.restart()
	}
}

// Status is the state of a watcher's connection.
type Status struct {
	// Identity identifies the Kubernetes cluster by the UID of its namespace kube-system. It is
	// empty before the first response.
	Identity string
	// Code and Detail say why information about pods is missing or outdated. Both are empty if the
	// information is up to date.
	Code, Detail string
	// Pods is the number of watched pods.
	Pods int
	// Age is the time since the last event on the watch that has been quiet for longest.
	Age time.Duration
}

// Status returns the state of the connection.
func (w *Watcher) Status() Status {
	w.mu.RLock()
	defer w.mu.RUnlock()
	s := Status{Identity: w.identity, Pods: len(w.pods), Code: w.confirmProblem.code, Detail: w.confirmProblem.detail}
	now := w.cfg.now()
	for _, l := range w.listWatches {
		if !l.lastEvent.IsZero() {
			s.Age = max(s.Age, now.Sub(l.lastEvent))
		}
		switch {
		case s.Code != "":
		case l.problem.code != "":
			s.Code = l.problem.code
			s.Detail = l.name + ": " + l.problem.detail
		case !l.synced:
			s.Code = CodeStarting
			s.Detail = l.name + " are not listed yet"
		}
	}
	return s
}

// Check returns a readiness check. The check is informational and never makes this member unready:
// without information about pods, it still serves requests, and no pod loses its keys.
func (w *Watcher) Check() node.Check {
	s := w.Status()
	if s.Code != "" {
		return node.Check{Name: "pods", Detail: s.Code + ": " + s.Detail}
	}
	if unwatched := w.unwatchedPods(w.cfg.View()).String(); unwatched != "" {
		return node.Check{Name: "pods", Detail: CodeNotFollowed + ": " + unwatched}
	}
	return node.Check{Name: "pods", OK: true, Detail: fmt.Sprintf("%d watched", s.Pods)}
}
