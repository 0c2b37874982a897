package shares

import (
	"iter"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Holding is a pod with the keys assigned to it, either by a fixed allocation or from a shared
// pool.
type Holding struct {
	Pod         *fsmpb.Pod
	Pool        uint32
	Node        string
	SinceWallMs int64
	// Keys must not be changed. A key of a shared pool can be in several holdings.
	Keys [][]byte
	// Remote is true if the cluster signs for the pod.
	Remote bool

	// Exactly one of these is set.
	Allocation *fsmpb.Allocation
	PoolPod    *fsmpb.PoolPod
}

// Serves reports whether the pod may use its keys. It returns false while the keys are in
// quarantine.
func (h Holding) Serves() bool {
	return h.PoolPod != nil || h.Allocation.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
}

// Allocated returns the holding of an allocation.
func Allocated(a *fsmpb.Allocation) Holding {
	return Holding{
		Pod:         a.GetPod(),
		Pool:        a.GetPool(),
		Node:        a.GetNode(),
		SinceWallMs: a.GetSinceWallMs(),
		Keys:        a.GetKeys(),
		Remote:      a.GetRemote(),
		Allocation:  a,
	}
}

// Holdings iterates over all pods and their keys: first the pods with allocations, then the pods of
// shared pools.
func (s *Shares) Holdings(view *fsm.View) iter.Seq[Holding] {
	return func(yield func(Holding) bool) {
		for a := range view.Allocations() {
			if !yield(Allocated(a)) {
				return
			}
		}
		var tables map[uint32]*assignmentTable
		for m := range view.AllPoolPods() {
			if tables == nil && s != nil {
				tables = s.currentTables()
			}
			share := Holding{
				Pod:         m.GetPod(),
				Pool:        m.GetPool(),
				Node:        m.GetNode(),
				SinceWallMs: m.GetSinceWallMs(),
				Remote:      true,
				PoolPod:     m,
				Keys:        tables[m.GetPool()].shareOf(m),
			}
			if !yield(share) {
				return
			}
		}
	}
}

// PodsOf returns the pods that serve a key: the pod that holds it by allocation, and the pods to
// which a shared pool assigns it.
func (s *Shares) PodsOf(k *fsmpb.Key) (pods []*fsmpb.Pod) {
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		pods = append(pods, k.GetHolder())
	}
	if s == nil || fsm.PoolID(k) == 0 {
		return pods
	}
	if t := s.currentTables()[fsm.PoolID(k)]; t != nil {
		for _, m := range t.ownersOf(validator.PublicKey(k.GetPubkey())) {
			pods = append(pods, m.GetPod())
		}
	}
	return pods
}

// SharedByNamespace counts, for each namespace, the distinct keys that shared pools assign to its
// pods. It leaves out keys that a pod of that namespace also holds by allocation.
func (s *Shares) SharedByNamespace(view *fsm.View) map[string]int {
	counts := map[string]int{}
	if s == nil {
		return counts
	}
	tables := s.recentTables()
	for _, t := range tables {
		for namespace, n := range t.byNamespace() {
			counts[namespace] += n
		}
	}
	// Subtract the keys that a pod of the same namespace also holds through a fixed allocation. A
	// key can be assigned in both ways after its pool has become shared, while pods from before
	// that change still run.
	for a := range view.Allocations() {
		t := tables[a.GetPool()]
		if t == nil || !Allocated(a).Serves() {
			continue
		}
		namespace := a.GetPod().GetNamespace()
		for _, key := range a.GetKeys() {
			if slices.ContainsFunc(t.ownersOf(validator.PublicKey(key)), inNamespace(namespace)) {
				counts[namespace]--
			}
		}
	}
	return counts
}

func inNamespace(namespace string) func(*fsmpb.PoolPod) bool {
	return func(m *fsmpb.PoolPod) bool { return m.GetPod().GetNamespace() == namespace }
}

// countByNamespace counts, for each namespace, the distinct keys that are assigned to its pods.
func (t *assignmentTable) countByNamespace() map[string]int {
	counts := map[string]int{}
	for key := range t.owners {
		pods := t.ownersOf(key)
		for i, m := range pods {
			if namespace := m.GetPod().GetNamespace(); !slices.ContainsFunc(pods[:i], inNamespace(namespace)) {
				counts[namespace]++
			}
		}
	}
	return counts
}
