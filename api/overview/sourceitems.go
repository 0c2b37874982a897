package overview

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/format"
)

// sourceWait describes the keys that cannot attest, because the chain's justified epoch stays below
// their assumed source. That is the source epoch with which a key's former signer may have voted
// (see package assumed).
type sourceWait struct {
	pools map[string]*assumed.Pool
	// pods has the pods with waiting keys, by pool.
	pods map[string][]*fsmpb.Pod
	// counts has the pools by name, and the pods by "namespace/name".
	counts map[string]waitCount
}

// waitCount says how many keys of a pool or a pod wait.
type waitCount struct {
	pool         string
	waiting, all int
	// first and last are the epochs of the earliest and the latest watermark.
	first, last uint64
}

// withKey returns the count with one more key. h is the key's history, or nil if the key does not
// wait.
func (n waitCount) withKey(pool string, h *fsmpb.SigningHistory) waitCount {
	n.all++
	if h == nil {
		return n
	}
	watermark := h.GetAttestation().GetTarget()
	if n.waiting == 0 || watermark < n.first {
		n.first = watermark
	}
	n.last = max(n.last, watermark)
	n.pool = pool
	n.waiting++
	return n
}

// mayHaveDuties has the states in which a key may have duties, and so can be affected by an item
// about its pool.
var mayHaveDuties = []fsmpb.KeyState{
	fsmpb.KeyState_KEY_STATE_FREE, keyStateHeld, fsmpb.KeyState_KEY_STATE_SHARED, fsmpb.KeyState_KEY_STATE_RESTING,
}

// countWaitingKeys fills in sc.sourceWait. It has to visit all keys if any key waits, so it is part
// of the state scan, whose result is cached.
func (sc *stateScan) countWaitingKeys(view *fsm.View, all *shares.Shares, chain beacon.Finality) {
	if chain.At.IsZero() {
		return
	}
	w := sourceWait{pools: assumed.ByPool(view, chain), pods: map[string][]*fsmpb.Pod{}, counts: map[string]waitCount{}}
	if len(w.pools) == 0 {
		return
	}
	waiting := make(map[string]*fsmpb.SigningHistory)
	for _, p := range w.pools {
		for _, h := range p.Histories {
			waiting[string(h.GetPubkey())] = h
		}
	}
	for k := range view.Keys(nil) {
		sc.rows++
		if slices.Contains(mayHaveDuties, k.GetState()) {
			pool := view.PoolOf(k)
			w.counts[pool] = w.counts[pool].withKey(pool, waiting[string(k.GetPubkey())])
		}
	}
	for h := range all.Holdings(view) {
		pod := h.Pod.FullName()
		pool := view.PoolName(h.Pool)
		for _, pubkey := range h.Keys {
			w.counts[pod] = w.counts[pod].withKey(pool, waiting[string(pubkey)])
		}
		if w.counts[pod].waiting > 0 {
			w.pods[pool] = append(w.pods[pool], h.Pod)
		}
	}
	sc.sourceWait = w
}

// items returns one item for each pool with waiting keys.
func (w sourceWait) items() (items []item) {
	for _, name := range slices.Sorted(maps.Keys(w.pools)) {
		p := w.pools[name]
		visibleToLimited := func(c *access.Caller) bool {
			sees := func(pod *fsmpb.Pod) bool { return c.InPool(name) && c.Sees(pod.GetNamespace(), pod.GetName()) }
			return c.HasPool(name) || slices.ContainsFunc(w.pods[name], sees)
		}
		items = append(items, item{
			kind: attention.SourceNotJustified, object: name, visibleToLimited: visibleToLimited,
			title: "Keys of pool " + name + " cannot attest while the chain justifies nothing",
			text:  p.Text(), action: p.Advice(), command: p.Command(),
		})
	}
	return items
}

func findSourceWait(f *causeFacts) explainer {
	own := make(map[string]*item)
	for i := range f.items {
		if it := &f.items[i]; it.kind == attention.SourceNotJustified {
			own[it.object] = it
		}
	}
	//nolint:gosec // a past epoch
	startOf := func(epoch uint64) time.Time { return f.genesis.Add(time.Duration(epoch) * f.epoch) }
	return func(it *item) explanation {
		n := f.sourceWait.counts[it.object]
		if n.waiting == 0 || it.reason == reasonSync { // Only attestations are blocked.
			return explanation{}
		}
		e := explanation{sentence: n.sentence(it.object), began: startOf(n.first)}
		if n.waiting == n.all && !it.since.Before(startOf(n.last)) {
			e.standIn = own[n.pool]
		}
		return e
	}
}

func (n waitCount) sentence(object string) string {
	owner := "pod"
	if object == n.pool {
		owner = "pool"
	}
	verb := "wait"
	if n.waiting == 1 {
		verb = "waits"
	}
	return fmt.Sprintf("%d of the %s's %s %s for the chain to justify an epoch, which no pod can change.",
		n.waiting, owner, format.Plural(n.all, "key"), verb)
}
