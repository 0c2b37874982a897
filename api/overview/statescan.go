package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

const (
	// scanLifetime is how long the result of a state scan is reused while the state does not
	// change. An attention item that is triggered only by the passage of time can therefore appear
	// up to scanLifetime late.
	scanLifetime = 10 * time.Second
	// Scanning a large state is expensive, so its result is reused for a minimum time even if the
	// state changes. That time grows with the number of scanned records (rows). The first
	// rowsWithoutReuse records add nothing, and each further record adds reusePerRow. This bounds
	// the share of CPU time that scans take. Each attention item that the scan finds counts as
	// rowsPerItem records.
	rowsWithoutReuse = 5000
	reusePerRow      = 20 * time.Microsecond
	rowsPerItem      = 10
)

// stateScan is the result of one scan of the state: counts and attention items. The scan covers
// pods, pending deposits and logical clouds, but not all keys.
type stateScan struct {
	scannedAt         time.Time
	appliedIndex      uint64
	rows              int
	namespaces        map[string]*namespaceCounts
	largestNamespaces []*namespaceCounts
	projects          map[string]*wire.CloudFigures
	// scanItems lists the attention items that the scan found, oldest first.
	scanItems []item
	// unconfirmedKeys counts the keys from outside the cluster (imported or adopted) that still
	// wait for an operator to confirm that no other validator uses them.
	unconfirmedKeys int
	// genesisKeys counts the unconfirmed keys that were found in the genesis state.
	genesisKeys int
	// uncheckedKeys counts the confirmed keys that wait until the chain shows them to be inactive.
	uncheckedKeys int
	// keysWithoutPool counts the adopted keys that an admin has not yet assigned to a pool. A key
	// is adopted if it derives from the seed and its deposit was found on the chain.
	keysWithoutPool int
	// paidAfterRetirement lists the keys that were retired while they waited for another party's
	// deposit, and then got that deposit anyway.
	paidAfterRetirement []*fsmpb.Key
	// signedInQuarantine lists, by pool ID, the quarantined keys that signed after an operator had
	// confirmed that their validator client was stopped.
	signedInQuarantine map[uint32][]*fsmpb.Key
	// quarantined lists, by pool ID, the keys in quarantine that belong to no pod.
	quarantined map[uint32][]*fsmpb.Key
	// inKeystores counts the keys that pods hold as keystores, by the name of their pool.
	inKeystores map[string]int
	sourceWait  sourceWait
}

type namespaceCounts struct {
	name              string
	pods, waitingPods int
	// served counts the distinct keys that are assigned to the namespace's pods. It cannot be
	// computed from the keys field, which omits the keys of shared pools: such a key can serve pods
	// of several namespaces at once.
	served   int
	keys     [fsmpb.KeyState_KEY_STATE_SHARED + 1]uint64
	deposits [fsmpb.DepositState_DEPOSIT_STATE_FINAL]uint64
}

const keyStateHeld = fsmpb.KeyState_KEY_STATE_HELD

func isHeld(a *fsmpb.Allocation) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
}

func (sc *stateScan) isOutdated(view *fsm.View, now time.Time) bool {
	age := now.Sub(sc.scannedAt)
	minAge := time.Duration(sc.rows-rowsWithoutReuse) * reusePerRow
	stateChanged := view.Meta().GetAppliedIndex() != sc.appliedIndex
	return age >= minAge && (age >= scanLifetime || stateChanged)
}

func scanState(view *fsm.View, all *shares.Shares, chain beacon.Finality, now time.Time) *stateScan {
	sc := &stateScan{
		scannedAt: now, appliedIndex: view.Meta().GetAppliedIndex(), signedInQuarantine: make(map[uint32][]*fsmpb.Key),
		namespaces: make(map[string]*namespaceCounts), projects: make(map[string]*wire.CloudFigures),
		inKeystores: make(map[string]int), quarantined: make(map[uint32][]*fsmpb.Key),
	}
	sc.countAllocations(view)
	sc.countShares(view, all)
	sc.countRequests(view)
	sc.countClouds(view)
	sc.countUnconfirmedKeys(view)
	sc.countWaitingKeys(view, all, chain)
	sc.checkKubernetesClusters(view)
	sc.checkIdentities(view)
	sc.largestNamespaces = slices.SortedFunc(maps.Values(sc.namespaces), func(a, b *namespaceCounts) int {
		return cmp.Or(cmp.Compare(b.served, a.served), cmp.Compare(a.name, b.name))
	})
	slices.SortStableFunc(sc.scanItems, func(a, b item) int { return a.since.Compare(b.since) })
	sc.rows += rowsPerItem * len(sc.scanItems)
	return sc
}

func (sc *stateScan) countsOfNamespace(name string) *namespaceCounts {
	sc.rows++
	n := sc.namespaces[name]
	if n == nil {
		n = &namespaceCounts{name: name}
		sc.namespaces[name] = n
	}
	return n
}

// hasLasted reports whether at least d passed between wallMs, in Unix milliseconds, and the time of
// the scan.
func (sc *stateScan) hasLasted(wallMs int64, d time.Duration) bool {
	return sc.scannedAt.Sub(time.UnixMilli(wallMs)) >= d
}

func (sc *stateScan) countAllocations(view *fsm.View) {
	// While a restore is unconfirmed, one attention item covers all pods. Individual pods then get
	// no quarantine items.
	restoring := view.RestoreOpen()
	for a := range view.Allocations() {
		n := sc.countsOfNamespace(a.GetPod().GetNamespace())
		state := fsmpb.KeyState_KEY_STATE_RESTING
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			state = keyStateHeld
			n.pods++
			n.served += len(a.GetKeys())
		}
		n.keys[state] += uint64(len(a.GetKeys()))
		if hasKeystores(a) {
			sc.inKeystores[view.PoolName(a.GetPool())] += len(a.GetKeys())
		}
		if !restoring {
			sc.checkQuarantine(a)
		}
	}
}

func (sc *stateScan) countShares(view *fsm.View, all *shares.Shares) {
	for m := range view.AllPoolPods() {
		sc.countsOfNamespace(m.GetPod().GetNamespace()).pods++
	}
	for name, keys := range all.SharedByNamespace(view) {
		sc.countsOfNamespace(name).served += keys
	}
}

func (sc *stateScan) countRequests(view *fsm.View) {
	for r := range view.Requests() {
		n := sc.countsOfNamespace(r.GetPod().GetNamespace())
		n.waitingPods++
		sc.rows += 2 * len(r.GetReserved())
		for _, pubkey := range r.GetReserved() {
			state := view.Key(pubkey).GetState()
			n.keys[state]++
			if state != fsmpb.KeyState_KEY_STATE_FREE {
				if step := view.Deposit(pubkey).GetState(); int(step) < len(n.deposits) {
					n.deposits[step]++
				}
			}
		}
		sc.checkRequest(r)
	}
}

func (sc *stateScan) countUnconfirmedKeys(view *fsm.View) {
	for k := range view.QuarantinedWithoutPod() {
		sc.rows++
		sc.quarantined[fsm.PoolID(k)] = append(sc.quarantined[fsm.PoolID(k)], k)
		if fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil {
			sc.unconfirmedKeys++
			if s := k.GetAdopted(); s != nil && s.GetBlockNumber() == 0 {
				sc.genesisKeys++
			}
			if k.GetReturned() && fsm.IsOfferedIndex(k) {
				sc.paidAfterRetirement = append(sc.paidAfterRetirement, k)
			}
		}
		if fsm.IsContradicted(k) {
			sc.signedInQuarantine[fsm.PoolID(k)] = append(sc.signedInQuarantine[fsm.PoolID(k)], k)
		} else if fsm.WaitsForChain(k) {
			sc.uncheckedKeys++
		}
	}
	for range view.UnplacedKeys() {
		sc.rows++
		sc.keysWithoutPool++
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

func (sc *stateScan) countClouds(view *fsm.View) {
	for k := range view.AllClouds() {
		p := sc.projects[k.GetProject()]
		if p == nil {
			p = &wire.CloudFigures{Counts: make(map[string]int64)}
			sc.projects[k.GetProject()] = p
		}
		p.Counts[string(cloudStates[k.GetState()])]++
		sc.rows++
		for row := range view.Certificates(k.GetProject(), k.GetMetadata().GetName()) {
			sc.rows++
			if row.GetRemoving() {
				continue
			}
			p.Kubeconfigs++
			if clouds.IsReady(view, row, sc.scannedAt) {
				p.Ready++
			}
		}
	}
}
