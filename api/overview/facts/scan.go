package facts

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

const (
	// scanLifetime is how long the result of a state scan is reused while the state does not
	// change. An attention item that is triggered only by the passage of time can therefore appear
	// up to scanLifetime late.
	scanLifetime = 10 * time.Second
	// RowsWithoutReuse and the next two constants bound the share of CPU time that scans take:
	// the result is reused for a minimum time even if the state changes. That time grows with the
	// number of scanned records (rows). The first RowsWithoutReuse records add nothing, and each
	// further record adds reusePerRow. Each item that comes from the scan counts as rowsPerItem
	// records.
	RowsWithoutReuse = 5000
	reusePerRow      = 20 * time.Microsecond
	rowsPerItem      = 10
)

// Scan is the result of one scan of the state. It covers pods, pending deposits and logical clouds,
// but not all keys.
type Scan struct {
	scannedAt    time.Time
	appliedIndex uint64
	rows         int
	namespaces   map[string]*NamespaceCounts
	// LargestNamespaces has all namespaces, those with the most keys first.
	LargestNamespaces []*NamespaceCounts
	Projects          map[string]*wire.CloudFigures
	// KeysInUse counts the keys that pods have, once for each namespace.
	KeysInUse int
	// UnconfirmedKeys counts the keys from outside the cluster (imported or adopted) that still
	// wait for an operator to confirm that no other validator uses them.
	UnconfirmedKeys int
	// GenesisKeys counts the unconfirmed keys that were found in the genesis state.
	GenesisKeys int
	// UncheckedKeys counts the confirmed keys that wait until the chain shows them to be inactive.
	UncheckedKeys int
	// KeysWithoutPool counts the adopted keys that an admin has not yet assigned to a pool. A key
	// is adopted if it derives from the seed and its deposit was found on the chain.
	KeysWithoutPool int
	// PaidAfterRetirement lists the keys that were retired while they waited for another party's
	// deposit, and then got that deposit anyway.
	PaidAfterRetirement []*fsmpb.Key
	// SignedInQuarantine lists, by pool ID, the quarantined keys that signed after an operator had
	// confirmed that their validator client was stopped.
	SignedInQuarantine map[uint32][]*fsmpb.Key
	// Quarantined lists, by pool ID, the keys in quarantine that belong to no pod.
	Quarantined map[uint32][]*fsmpb.Key
	// InKeystores counts the keys that pods hold as keystores, by the name of their pool.
	InKeystores map[string]int
	SourceWait  SourceWait
	// DepositWaiters has the pools and namespaces that need a deposit.
	DepositWaiters []depositwait.Waiter
}

// NamespaceCounts counts the pods of a namespace, and their keys and deposits by state.
type NamespaceCounts struct {
	Name              string
	Pods, WaitingPods int
	// Served counts the distinct keys that are assigned to the namespace's pods. It cannot be
	// computed from Keys, which omits the keys of shared pools: such a key can serve pods
	// of several namespaces at once.
	Served   int
	Keys     [fsmpb.KeyState_KEY_STATE_SHARED + 1]uint64
	Deposits [fsmpb.DepositState_DEPOSIT_STATE_FINAL]uint64
}

func (sc *Scan) isOutdated(view *fsm.View, now time.Time, items int) bool {
	age := now.Sub(sc.scannedAt)
	minAge := time.Duration(sc.rows+rowsPerItem*items-RowsWithoutReuse) * reusePerRow
	stateChanged := view.Meta().GetAppliedIndex() != sc.appliedIndex
	return age >= minAge && (age >= scanLifetime || stateChanged)
}

// ScanState scans the state. chain is zero if its finality is unknown.
func ScanState(view *fsm.View, all *shares.Shares, chain watcher.Finality, now time.Time) *Scan {
	sc := &Scan{
		scannedAt: now, appliedIndex: view.Meta().GetAppliedIndex(), SignedInQuarantine: make(map[uint32][]*fsmpb.Key),
		namespaces: make(map[string]*NamespaceCounts), Projects: make(map[string]*wire.CloudFigures),
		InKeystores: make(map[string]int), Quarantined: make(map[uint32][]*fsmpb.Key),
	}
	sc.countAllocations(view)
	sc.countShares(view, all)
	sc.countRequests(view)
	sc.findDepositWaiters(view)
	sc.countClouds(view)
	sc.countUnconfirmedKeys(view)
	sc.countWaitingKeys(view, all, chain)
	for _, n := range sc.namespaces {
		sc.KeysInUse += n.Served
	}
	sc.LargestNamespaces = slices.SortedFunc(maps.Values(sc.namespaces), func(a, b *NamespaceCounts) int {
		return cmp.Or(cmp.Compare(b.Served, a.Served), cmp.Compare(a.Name, b.Name))
	})
	return sc
}

func (sc *Scan) countsOfNamespace(name string) *NamespaceCounts {
	sc.rows++
	n := sc.namespaces[name]
	if n == nil {
		n = &NamespaceCounts{Name: name}
		sc.namespaces[name] = n
	}
	return n
}

func (sc *Scan) countAllocations(view *fsm.View) {
	for a := range view.Allocations() {
		n := sc.countsOfNamespace(a.GetPod().GetNamespace())
		state := fsmpb.KeyState_KEY_STATE_RESTING
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			state = fsmpb.KeyState_KEY_STATE_HELD
			n.Pods++
			n.Served += len(a.GetKeys())
		}
		n.Keys[state] += uint64(len(a.GetKeys()))
		if HasKeystores(a) {
			sc.InKeystores[view.PoolName(a.GetPool())] += len(a.GetKeys())
		}
	}
}

func (sc *Scan) countShares(view *fsm.View, all *shares.Shares) {
	for m := range view.AllPoolPods() {
		sc.countsOfNamespace(m.GetPod().GetNamespace()).Pods++
	}
	for name, keys := range all.SharedByNamespace(view) {
		sc.countsOfNamespace(name).Served += keys
	}
}

func (sc *Scan) countRequests(view *fsm.View) {
	for r := range view.Requests() {
		n := sc.countsOfNamespace(r.GetPod().GetNamespace())
		n.WaitingPods++
		sc.rows += 2 * len(r.GetReserved())
		for _, pubkey := range r.GetReserved() {
			state := view.Key(pubkey).GetState()
			n.Keys[state]++
			if state != fsmpb.KeyState_KEY_STATE_FREE {
				if step := view.Deposit(pubkey).GetState(); int(step) < len(n.Deposits) {
					n.Deposits[step]++
				}
			}
		}
	}
}

func (sc *Scan) findDepositWaiters(view *fsm.View) {
	sc.DepositWaiters = depositwait.Waiters(view)
	for state, n := range view.Meta().GetDepositCounts() {
		if state < int(fsmpb.DepositState_DEPOSIT_STATE_FINAL) {
			sc.rows += int(httpserver.Int(n))
		}
	}
}

func (sc *Scan) countUnconfirmedKeys(view *fsm.View) {
	for k := range view.QuarantinedWithoutPod() {
		sc.rows++
		sc.Quarantined[fsm.PoolID(k)] = append(sc.Quarantined[fsm.PoolID(k)], k)
		if fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil {
			sc.UnconfirmedKeys++
			if s := k.GetAdopted(); s != nil && s.GetBlockNumber() == 0 {
				sc.GenesisKeys++
			}
			// An admin's return of a key, unlike a deposit, marks its signing history as unknown.
			if k.GetReturned() && fsm.IsOfferedIndex(k) && !view.SigningHistory(k.GetPubkey()).GetUnknown() {
				sc.PaidAfterRetirement = append(sc.PaidAfterRetirement, k)
			}
		}
		if fsm.IsContradicted(k) {
			sc.SignedInQuarantine[fsm.PoolID(k)] = append(sc.SignedInQuarantine[fsm.PoolID(k)], k)
		} else if fsm.WaitsForChain(k) {
			sc.UncheckedKeys++
		}
	}
	for range view.UnplacedKeys() {
		sc.rows++
		sc.KeysWithoutPool++
	}
}

var cloudStates = map[fsmpb.CloudState]wire.CloudState{
	fsmpb.CloudState_CLOUD_STATE_CREATED:            wire.CloudStateCreated,
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATING:      wire.CloudStateInstantiating,
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATED:       wire.CloudStateInstantiated,
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATE_FAILED: wire.CloudStateInstantiateFailed,
	fsmpb.CloudState_CLOUD_STATE_TERMINATING:        wire.CloudStateTerminating,
	fsmpb.CloudState_CLOUD_STATE_TERMINATED:         wire.CloudStateTerminated,
	fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED:   wire.CloudStateTerminateFailed,
}

func (sc *Scan) countClouds(view *fsm.View) {
	for range view.AllKubernetesClusters() {
		sc.rows++
	}
	for k := range view.AllClouds() {
		p := sc.Projects[k.GetProject()]
		if p == nil {
			p = &wire.CloudFigures{Counts: make(map[string]int64)}
			sc.Projects[k.GetProject()] = p
		}
		p.Counts[string(cloudStates[k.GetState()])]++
		sc.rows++
		for row := range view.Certificates(k.GetProject(), k.GetMetadata().GetName()) {
			sc.rows += 2 // A check visits it too.
			if row.GetRemoving() {
				continue
			}
			ready, all := clouds.CountKubeconfigs(view, row, sc.scannedAt)
			p.Ready += ready
			p.Kubeconfigs += all
		}
	}
}

// IsHeld reports whether a pod may use the keys of its allocation, which can be nil.
func IsHeld(a *fsmpb.Allocation) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
}

// HasKeystores reports whether a pod holds keys as keystores. The allocation can be nil.
func HasKeystores(a *fsmpb.Allocation) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD && !a.GetRemote()
}
