package pods

import (
	"context"
	"unique"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// podListWatch returns a listWatch for the pods of a namespace, or of all namespaces if namespace
// is empty.
func (w *Watcher) podListWatch(namespace string) *listWatch {
	l := &listWatch{
		w: w, name: "pods", namespace: namespace, example: &core.Pod{},
		list: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return w.client.watchAPI.Pods(namespace).List(ctx, o)
		},
		watch: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return w.client.watchAPI.Pods(namespace).Watch(ctx, o)
		},
	}
	if namespace != "" {
		l.name = "pods of " + namespace
	}
	l.store = &store[podproof.PodStatus]{
		listWatch: l, read: readPod, put: w.putPodLocked,
		remove:  func(meta *metav1.ObjectMeta) { w.removePodLocked(meta) },
		replace: func(all []*podproof.PodStatus) { w.replacePodsLocked(namespace, all) },
	}
	return l
}

// putPodLocked stores a pod's status. It notifies the controller only if the status has changed,
// because most updates from a kubelet do not affect PodStatus.
func (w *Watcher) putPodLocked(s *podproof.PodStatus) {
	s.Namespace = unique.Make(s.Namespace).Value()
	s.Node = unique.Make(s.Node).Value()
	name := podNameOf(s)
	before := w.pods[name]
	if before != nil && *before == *s {
		return
	}
	if before != nil && before.UID != s.UID {
		w.rememberMissingLocked(before)
	}
	w.pods[podName{s.Namespace, s.Name}] = s
	w.notifyLocked()
}

func (w *Watcher) removePodLocked(meta *metav1.ObjectMeta) {
	name := podName{meta.Namespace, meta.Name}
	if s := w.pods[name]; s != nil && s.UID == string(meta.UID) {
		delete(w.pods, name)
		w.notifyLocked()
	}
}

// replacePodsLocked replaces the stored pods of a namespace with a new list. If a stored pod is not
// in the new list, we do not know how it ended, so it is treated as missing and not as deleted.
func (w *Watcher) replacePodsLocked(namespace string, all []*podproof.PodStatus) {
	listedUIDs := make(map[podName]string, len(all))
	for _, s := range all {
		listedUIDs[podNameOf(s)] = s.UID
	}
	for name, s := range w.pods {
		if (namespace == "" || name.namespace == namespace) && listedUIDs[name] != s.UID {
			w.rememberMissingLocked(s)
			delete(w.pods, name)
		}
	}
	for _, s := range all {
		w.putPodLocked(s)
	}
	w.lists++
}

// nodeListWatch watches the Kubernetes nodes.
func (w *Watcher) nodeListWatch() *listWatch {
	l := &listWatch{
		w: w, name: "nodes", example: &core.Node{},
		list: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return w.client.watchAPI.Nodes().List(ctx, o)
		},
		watch: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return w.client.watchAPI.Nodes().Watch(ctx, o)
		},
	}
	l.store = &store[podproof.NodeStatus]{
		listWatch: l, read: readNode, put: w.putNodeLocked,
		remove: func(meta *metav1.ObjectMeta) {
			delete(w.nodeStatuses, meta.Name)
			w.notifyLocked()
		},
		replace: func(all []*podproof.NodeStatus) {
			clear(w.nodeStatuses)
			for _, s := range all {
				w.putNodeLocked(s)
			}
		},
	}
	return l
}

func (w *Watcher) putNodeLocked(s *podproof.NodeStatus) {
	if before, known := w.nodeStatuses[s.Name]; !known || before != *s {
		w.nodeStatuses[s.Name] = *s
		w.notifyLocked()
	}
}
