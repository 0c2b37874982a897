package facts

import (
	"slices"

	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// SourceWait describes the keys that cannot attest, because the chain's justified epoch stays below
// their assumed source. That is the source epoch with which a key's former signer may have voted
// (see package assumed).
type SourceWait struct {
	Pools map[string]*assumed.Pool
	// Pods has the pods with waiting keys, by pool.
	Pods map[string][]*fsmpb.Pod
	// Counts has the pools by name, and the pods by "namespace/name".
	Counts map[string]WaitCount
}

// WaitCount says how many keys of a pool or a pod wait.
type WaitCount struct {
	Pool         string
	Waiting, All int
	// First and Last are the epochs of the earliest and the latest watermark.
	First, Last uint64
}

// withKey returns the count with one more key. h is the key's history, or nil if the key does not
// wait.
func (n WaitCount) withKey(pool string, h *fsmpb.SigningHistory) WaitCount {
	n.All++
	if h == nil {
		return n
	}
	watermark := h.GetAttestation().GetTarget()
	if n.Waiting == 0 || watermark < n.First {
		n.First = watermark
	}
	n.Last = max(n.Last, watermark)
	n.Pool = pool
	n.Waiting++
	return n
}

// mayHaveDuties has the states in which a key may have duties, and so can be affected by an item
// about its pool.
var mayHaveDuties = []fsmpb.KeyState{
	fsmpb.KeyState_KEY_STATE_FREE, fsmpb.KeyState_KEY_STATE_HELD,
	fsmpb.KeyState_KEY_STATE_SHARED, fsmpb.KeyState_KEY_STATE_RESTING,
}

// countWaitingKeys fills in sc.SourceWait. It has to visit all keys if any key waits, so it is part
// of the state scan, whose result is cached.
func (sc *Scan) countWaitingKeys(view *fsm.View, all *shares.Shares, chain watcher.Finality) {
	if chain.At.IsZero() {
		return
	}
	w := SourceWait{Pools: assumed.ByPool(view, chain), Pods: map[string][]*fsmpb.Pod{}, Counts: map[string]WaitCount{}}
	if len(w.Pools) == 0 {
		return
	}
	waiting := make(map[string]*fsmpb.SigningHistory)
	for _, p := range w.Pools {
		for _, h := range p.Histories {
			waiting[string(h.GetPubkey())] = h
		}
	}
	for k := range view.Keys(nil) {
		sc.rows++
		if slices.Contains(mayHaveDuties, k.GetState()) {
			pool := view.PoolOf(k)
			w.Counts[pool] = w.Counts[pool].withKey(pool, waiting[string(k.GetPubkey())])
		}
	}
	for h := range all.Holdings(view) {
		pod := h.Pod.FullName()
		pool := view.PoolName(h.Pool)
		for _, pubkey := range h.Keys {
			w.Counts[pod] = w.Counts[pod].withKey(pool, waiting[string(pubkey)])
		}
		if w.Counts[pod].Waiting > 0 {
			w.Pods[pool] = append(w.Pods[pool], h.Pod)
		}
	}
	sc.SourceWait = w
}
