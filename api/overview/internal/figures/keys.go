package figures

import (
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

const maxNamespaces = 100

// These are the API's names of the key states and of the pending deposit states. State number n is
// at index n-1.
var (
	keyStates = []wire.KeyState{
		wire.KeyStateGenerated, wire.KeyStateDepositing, wire.KeyStateFree, wire.KeyStateHeld,
		wire.KeyStateResting, wire.KeyStateRetired, wire.KeyStateOffered, wire.KeyStateShared,
	}
	pendingStates = []wire.DepositState{
		wire.DepositStatePlanned, wire.DepositStateSigned, wire.DepositStateSent, wire.DepositStateMined,
	}
)

func addCounts[S ~string](to map[string]int64, names []S, counts []uint64) {
	for i, name := range names {
		n := uint64(0)
		if i+1 < len(counts) {
			n = counts[i+1]
		}
		// The key states "offered" and "shared" occur only if pools are used, so their counts are
		// omitted when they are zero.
		if n > 0 || i < int(fsmpb.KeyState_KEY_STATE_RETIRED) {
			to[string(name)] += httpserver.Int(n)
		}
	}
}

func keyFigures(f *facts.Facts, caller *access.Caller) (wire.KeyFigures, wire.DepositFigures) {
	k := wire.KeyFigures{Counts: make(map[string]int64), Namespaces: []wire.NamespaceFigures{}}
	d := wire.DepositFigures{Counts: make(map[string]int64)}
	add := func(keys, deposits []uint64) {
		addCounts(k.Counts, keyStates, keys)
		addCounts(d.Counts, pendingStates, deposits)
	}
	add(nil, nil)
	if !caller.Limited() {
		add(f.View.Meta().GetKeyCounts(), f.View.Meta().GetDepositCounts())
	}
	for _, n := range f.LargestNamespaces {
		if !caller.Sees(n.Name, "") {
			continue
		}
		if caller.Limited() {
			add(n.Keys[:], n.Deposits[:])
		}
		k.Pods += n.Pods
		k.WaitingPods += n.WaitingPods
		if n.Pods > 0 && len(k.Namespaces) < maxNamespaces {
			k.Namespaces = append(k.Namespaces, wire.NamespaceFigures{Name: n.Name, Pods: n.Pods, Keys: n.Served})
		}
	}
	if len(caller.Pools) > 0 {
		add(nil, pendingOfPools(f.View, caller))
	}
	for _, n := range d.Counts {
		d.Pending += n
	}
	waiters := func(*fsm.View) []depositwait.Waiter { return f.DepositWaiters }
	d.Waiting = depositwait.ReasonIfConcerned(f.View, caller, waiters)
	return k, d
}

// pendingOfPools counts the pending deposits of a caller who is limited to pools, by their state.
// The cached counts are grouped by namespace only.
func pendingOfPools(view *fsm.View, caller *access.Caller) []uint64 {
	counts := make([]uint64, fsmpb.DepositState_DEPOSIT_STATE_FINAL)
	for state := fsmpb.DepositState_DEPOSIT_STATE_PLANNED; state < fsmpb.DepositState_DEPOSIT_STATE_FINAL; state++ {
		for d := range view.DepositsIn(state) {
			if caller.SeesKey(view.Key(d.GetPubkey())) {
				counts[state]++
			}
		}
	}
	return counts
}

// AddPools adds the list of pools to the key statistics k. If the caller's access is restricted to
// certain pools, AddPools also counts the caller's keys and pods. The cached counts cannot be used
// for that, because they are grouped by namespace only.
func AddPools(k *wire.KeyFigures, view *fsm.View, caller *access.Caller, pools []wire.Pool) {
	k.Pools = pools
	if len(pools) == 1 && pools[0].Name == fsm.DefaultPool {
		k.Pools = nil
	}
	if len(caller.Pools) == 0 {
		return
	}
	for _, pool := range pools {
		for state, n := range pool.Keys {
			k.Counts[state] += n
		}
	}
	for a := range view.Allocations() {
		if facts.IsHeld(a) && caller.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName()) {
			k.Pods++
		}
	}
	for r := range view.Requests() {
		if caller.Sees(r.GetPod().GetNamespace(), r.GetPod().GetName()) {
			k.WaitingPods++
		}
	}
}

// AddShares adds shared pools to the key statistics k, for a caller that may see only part of the
// cluster. It counts the shared keys that are assigned to the caller's pods, and the pods in the
// caller's pools. The cached counts do not say which caller these keys and pods belong to.
func AddShares(k *wire.KeyFigures, view *fsm.View, caller *access.Caller, all *shares.Shares) {
	if !caller.Limited() {
		return
	}
	shared := map[string]bool{}
	for m := range view.AllPoolPods() {
		if !caller.Sees(m.GetPod().GetNamespace(), m.GetPod().GetName()) {
			continue
		}
		if len(caller.Pools) > 0 {
			k.Pods++
		}
		if caller.HasPool(view.PoolName(m.GetPool())) {
			continue
		}
		for _, key := range all.Of(m) {
			if view.Key(key).GetState() == fsmpb.KeyState_KEY_STATE_SHARED {
				shared[string(key)] = true
			}
		}
	}
	if len(shared) > 0 {
		k.Counts[string(wire.KeyStateShared)] += int64(len(shared))
	}
}

// quarantineFigures counts the caller's keys that wait in quarantine outside any pod. Once they are
// confirmed, no attention item mentions them, although their validators do not sign.
func quarantineFigures(f *facts.Facts, c *access.Caller) (q wire.QuarantineFigures) {
	for pool, keys := range f.Quarantined {
		if !c.HasPool(f.View.PoolName(pool)) {
			continue
		}
		q.Keys += len(keys)
		for _, k := range keys {
			switch end := watcher.QuarantineEnd(f.View, k, f.Clock(), f.At); {
			case k.GetProof() == nil, fsm.IsContradicted(k):
				q.Unconfirmed++
			case end.IsZero():
				q.Delayed++
			case end.After(q.EndsAt):
				q.EndsAt = end
			}
		}
	}
	return q
}
