package pods

import (
	"fmt"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

type podName struct{ namespace, name string }

func podNameOf(s *podproof.PodStatus) podName { return podName{s.Namespace, s.Name} }

// compactObject is a compact replacement for a Pod or Node object, which saves memory while a list
// is read. It holds only the object's status and the metadata that the reflector needs.
type compactObject[T any] struct {
	metav1.ObjectMeta
	status T
}

// store is the store of a reflector. It keeps only the status of each object, not the whole object.
type store[T any] struct {
	listWatch *listWatch
	read      func(any) (*T, *metav1.ObjectMeta, error)
	put       func(*T) // put, remove and replace are called with the watcher's lock held.
	remove    func(*metav1.ObjectMeta)
	replace   func([]*T)
}

func (s *store[T]) readObject(obj any) (*T, *metav1.ObjectMeta, error) {
	if l, ok := obj.(*compactObject[T]); ok {
		return &l.status, &l.ObjectMeta, nil
	}
	return s.read(obj)
}

// Transformer implements cache.TransformingStore. It reduces each object to its status as soon as
// the object is read.
func (s *store[T]) Transformer() cache.TransformFunc {
	return func(obj any) (any, error) {
		status, meta, err := s.readObject(obj)
		if err != nil {
			return nil, err
		}
		return &compactObject[T]{
			status:     *status,
			ObjectMeta: metav1.ObjectMeta{Namespace: meta.Namespace, Name: meta.Name, UID: meta.UID},
		}, nil
	}
}

// Add implements cache.ReflectorStore.
func (s *store[T]) Add(obj any) error {
	status, _, err := s.readObject(obj)
	if err != nil {
		return err
	}
	s.listWatch.w.mu.Lock()
	defer s.listWatch.w.mu.Unlock()
	s.put(status)
	return nil
}

// Update implements cache.ReflectorStore.
func (s *store[T]) Update(obj any) error { return s.Add(obj) }

// Delete implements cache.ReflectorStore.
func (s *store[T]) Delete(obj any) error {
	_, meta, err := s.readObject(obj)
	if err != nil {
		return err
	}
	s.listWatch.w.mu.Lock()
	defer s.listWatch.w.mu.Unlock()
	s.remove(meta)
	return nil
}

// Replace implements cache.ReflectorStore.
func (s *store[T]) Replace(list []any, _ string) error {
	all := make([]*T, 0, len(list))
	for _, obj := range list {
		status, _, err := s.readObject(obj)
		if err != nil {
			return err
		}
		all = append(all, status)
	}
	return s.listWatch.acceptList(func() { s.replace(all) })
}

// Resync implements cache.ReflectorStore.
func (*store[T]) Resync() error { return nil }

// Bookmark implements cache.ReflectorBookmarkStore.
func (*store[T]) Bookmark(string) error { return nil }

func readPod(obj any) (*podproof.PodStatus, *metav1.ObjectMeta, error) {
	pod, ok := obj.(*core.Pod)
	if !ok {
		return nil, nil, fmt.Errorf("unexpected %T in the list of pods", obj)
	}
	s := podproof.ReadPod(pod)
	return &s, &pod.ObjectMeta, nil
}

func readNode(obj any) (*podproof.NodeStatus, *metav1.ObjectMeta, error) {
	node, ok := obj.(*core.Node)
	if !ok {
		return nil, nil, fmt.Errorf("unexpected %T in the list of nodes", obj)
	}
	m := podproof.ReadNode(node)
	return &m, &node.ObjectMeta, nil
}
