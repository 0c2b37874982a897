// Package izar keeps a cluster from buying stake that may not reach the Izar fork.
//
// This wait lasts for weeks, so no request that needs a deposit may stay in the replicated state.
// There it would reserve every key that becomes free, such as those of a pod that restarts, and
// those validators would not run. Instead the pod repeats its request, and the leader remembers it
// in a [Hold]. Losing that memory is harmless: the pod's next request is held again.
package izar

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Explanation says why payments wait, and how to pay anyway.
const Explanation = validator.IzarWarning + "; to pay anyway, start the servers with --deposits-before-izar"

const (
	// reportedFor is how long a pod counts as waiting after its last request. Clients repeat a
	// request every five seconds.
	reportedFor = time.Minute
	// rememberedFor exceeds the five minutes after which Kubernetes restarts a failed container.
	rememberedFor = 10 * time.Minute
	// returnTime is how long a waiting pod leaves released keys to the pods that had them.
	returnTime = 5 * time.Minute
)

// Hold says whether new validators and top-ups wait, and knows the pods that wait for them. It is
// safe for concurrent use. A nil Hold never applies.
type Hold struct {
	applies func() bool
	now     func() time.Time

	mu   sync.Mutex
	pods map[string]*waitingPod // pods is keyed by namespace and name.
}

// Request is a pod's request, less the keys that the pod has lost.
type Request struct {
	Pod  *fsmpb.Pod
	Pool uint32
	Keys int
}

type waitingPod struct {
	pool  uint32
	keys  int
	since time.Time
	asked time.Time
	// lackedKeys is when the pool last had too few free keys for the pod.
	lackedKeys time.Time
}

// NewHold returns a hold that applies while the function returns true. That function must not
// block.
func NewHold(applies func() bool, now func() time.Time) *Hold {
	return &Hold{applies: applies, now: now, pods: make(map[string]*waitingPod)}
}

// Applies reports whether new validators and top-ups wait now.
func (h *Hold) Applies() bool { return h != nil && h.applies() }

// Add notes that a request needs a deposit, and returns since when it has waited.
func (h *Hold) Add(r Request) (since time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	p := h.find(r)
	if p == nil {
		p = &waitingPod{pool: r.Pool, keys: r.Keys, since: now, lackedKeys: now}
		h.pods[r.Pod.FullName()] = p
	}
	p.asked = now
	return p.since
}

// find returns nil unless the pod waits with this same request.
func (h *Hold) find(r Request) *waitingPod {
	p := h.pods[r.Pod.FullName()]
	if p == nil || p.pool != r.Pool || p.keys != r.Keys || h.now().Sub(p.asked) > rememberedFor {
		return nil
	}
	return p
}

// Admit reports whether a request may go to the state machine, and if so, forgets the pod. A new
// request always may. One that already waits needs enough free keys. Those that other pods have
// released count only after [returnTime], because the pod would otherwise take them in every
// rollout, and their pods could buy no others.
func (h *Hold) Admit(view *fsm.View, r Request) bool {
	h.mu.Lock()
	p := h.find(r)
	h.mu.Unlock()
	var keys supply
	if p != nil {
		keys = supplyOf(view, r)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case p == nil, keys.own+keys.unused >= r.Keys:
	case keys.own+keys.unused+keys.released < r.Keys:
		p.lackedKeys = h.now()
		return false
	case h.now().Sub(p.lackedKeys) < returnTime:
		return false
	}
	delete(h.pods, r.Pod.FullName())
	return true
}

// Waiting returns the sorted names of the pods that wait. It forgets those that have stopped
// asking.
func (h *Hold) Waiting() (pods []string) {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	maps.DeleteFunc(h.pods, func(_ string, p *waitingPod) bool { return now.Sub(p.asked) > rememberedFor })
	for name, p := range h.pods {
		if now.Sub(p.asked) <= reportedFor {
			pods = append(pods, name)
		}
	}
	slices.Sort(pods)
	return pods
}

// supply counts the keys that a pod can have without a deposit.
type supply struct {
	// own are held by a pod of this name, or are free and were last held by one.
	own int
	// unused are free, and had no pod.
	unused int
	// released are free, and were last held by another pod.
	released int
}

// supplyOf visits all keys, unless none is free.
func supplyOf(view *fsm.View, r Request) (s supply) {
	name := r.Pod.FullName()
	if a := view.Allocation(r.Pod.GetNamespace(), r.Pod.GetName()); a.GetPool() == r.Pool {
		s.own = len(a.GetKeys())
	}
	const free = int(fsmpb.KeyState_KEY_STATE_FREE)
	if counts := view.Meta().GetKeyCounts(); len(counts) <= free || counts[free] == 0 {
		return s
	}
	for k := range view.Keys(nil) {
		isFree := k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && fsm.PoolID(k) == r.Pool
		switch {
		case !isFree, k.GetReservedBy() != "" && k.GetReservedBy() != name:
		case k.GetFormerHolder() == name, k.GetReservedBy() == name:
			s.own++
		case k.GetFormerHolder() == "":
			s.unused++
		default:
			s.released++
		}
	}
	return s
}
