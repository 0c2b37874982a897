// Package izar keeps a cluster from buying stake that may not reach the Izar fork.
//
// This wait lasts for weeks, so no request that needs a deposit may stay in the replicated state.
// There it would reserve every key that becomes free, such as those of a pod that restarts, and
// those validators would not run. Instead the pod repeats its request, and the leader remembers it
// in a [Hold].
//
// No validator may stay idle because another cannot be bought. So a pod that cannot get all its keys
// starts with fewer. A new leader has an empty Hold, which can change which pod gets a key, but not
// whether that key is used.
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
	// returnTime is how long a pod may take to stop or to restart.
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
	// NeedsAll is set if the pod's client rejects an answer with fewer keys.
	NeedsAll bool
}

type waitingPod struct {
	pool  uint32
	keys  int
	since time.Time
	asked time.Time
	// available is how many keys the pod could have had since availableSince.
	available      int
	availableSince time.Time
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
	return h.add(r).since
}

func (h *Hold) add(r Request) *waitingPod {
	now := h.now()
	p := h.find(r)
	if p == nil {
		p = &waitingPod{pool: r.Pool, keys: r.Keys, since: now, availableSince: now}
		h.pods[r.Pod.FullName()] = p
	}
	p.asked = now
	return p
}

// find returns nil unless the pod waits with this same request.
func (h *Hold) find(r Request) *waitingPod {
	p := h.pods[r.Pod.FullName()]
	if p == nil || p.pool != r.Pool || p.keys != r.Keys || h.now().Sub(p.asked) > rememberedFor {
		return nil
	}
	return p
}

// Admit returns how many of a request's keys need no deposit, and whether the pod may now ask the
// state machine for them. If not, the pod waits in the hold.
//
//   - A pod that needs all its keys waits while there are too few.
//   - Any other pod with keys of its own is admitted at once.
//   - A new pod gets all its keys as soon as there are enough, because in a rollout it takes over
//     those of a pod with another name.
//   - Otherwise the keys must have been available for [returnTime]. A new pod's predecessor may be
//     about to release more. A pod that has waited longer is no successor, and would take the keys
//     of each pod that restarts.
func (h *Hold) Admit(view *fsm.View, r Request) (available int, admitted bool) {
	available = view.KeysWithoutDeposit(r.Pod, r.Pool, r.Keys)
	hasOwnKeys := available > 0 && view.HasOwnKeys(r.Pod, r.Pool)
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.add(r)
	if p.available != available {
		p.available = available
		p.availableSince = p.asked
	}
	if r.NeedsAll && available < r.Keys {
		return available, false
	}
	isNew := p.asked.Sub(p.since) < returnTime
	areLeftOver := available > 0 && p.asked.Sub(p.availableSince) >= returnTime
	admitted = hasOwnKeys || (isNew && available == r.Keys) || areLeftOver || r.Keys == 0
	if admitted {
		delete(h.pods, r.Pod.FullName())
	}
	return available, admitted
}

// Waiting returns the sorted names of the pods that wait. It forgets those that have stopped
// asking.
func (h *Hold) Waiting() (pods []string) {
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
