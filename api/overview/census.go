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
	// censusLife is how long the result of a state scan (a census) is reused while the state does not change. An attention
	// item that is triggered only by the passage of time can therefore appear up to censusLife late.
	censusLife = 10 * time.Second
	// Scanning a large state is expensive, so its result is reused for a minimum time even if the state changes. That time
	// grows with the number of scanned records (rows). The first freeRows records add nothing, and each further record adds
	// reusePerRow. This bounds the share of CPU time that scans take. Each attention item that the scan finds counts as
	// rowsPerItem records.
	freeRows    = 5000
	reusePerRow = 20 * time.Microsecond
	rowsPerItem = 10
)

// census is the result of one scan of the state: counts and attention items. The scan covers pods, pending deposits and
// logical clouds, but not all keys.
type census struct {
	taken      time.Time
	index      uint64
	rows       int
	namespaces map[string]*namespaceCounts
	byKeys     []*namespaceCounts
	projects   map[string]*wire.CloudFigures
	found      []item // found lists the attention items that the scan found, oldest first.
	// unconfirmed counts the keys from outside the cluster (imported or adopted) that still wait for an operator to confirm
	// that no other validator uses them.
	unconfirmed int
	// atGenesis counts those of them that were found in the genesis state.
	atGenesis int
	// unchecked counts the confirmed keys that wait until the chain shows them to be inactive.
	unchecked int
	// unplaced counts the adopted keys that an admin has not yet assigned to a pool. A key is adopted if it derives from the
	// seed and its deposit was found on the chain.
	unplaced int
	// returned lists the keys that were retired while they waited for another party's deposit, and then got that deposit
	// anyway.
	returned []*fsmpb.Key
	// contradicted lists, by pool ID, the quarantined keys that signed after an operator had confirmed that their validator
	// client was stopped.
	contradicted map[uint32][]*fsmpb.Key
	// inKeystores counts the keys that pods hold as keystores, by the name of their pool.
	inKeystores map[string]int
	sourceWait  sourceWait
}

type namespaceCounts struct {
	name              string
	pods, waitingPods int
	// served counts the distinct keys that are assigned to the namespace's pods. It cannot be computed from the keys field,
	// which omits the keys of shared pools: such a key can serve pods of several namespaces at once.
	served   int
	keys     [fsmpb.KeyState_KEY_STATE_SHARED + 1]uint64
	deposits [fsmpb.DepositState_DEPOSIT_STATE_FINAL]uint64
}

const held = fsmpb.KeyState_KEY_STATE_HELD

func (c *census) outdated(view *fsm.View, now time.Time) bool {
	age := now.Sub(c.taken)
	return age >= time.Duration(c.rows-freeRows)*reusePerRow && (age >= censusLife || view.Meta().GetAppliedIndex() != c.index)
}

func takeCensus(view *fsm.View, all *shares.Shares, chain beacon.Finality, now time.Time) *census {
	c := &census{
		taken: now, index: view.Meta().GetAppliedIndex(), contradicted: make(map[uint32][]*fsmpb.Key),
		namespaces: make(map[string]*namespaceCounts), projects: make(map[string]*wire.CloudFigures),
		inKeystores: make(map[string]int),
	}
	c.countAllocations(view)
	c.countShares(view, all)
	c.countRequests(view)
	c.countClouds(view)
	c.countUnconfirmedKeys(view)
	c.countWaitingKeys(view, all, chain)
	c.checkKubernetesClusters(view)
	c.checkIdentities(view)
	c.byKeys = slices.SortedFunc(maps.Values(c.namespaces), func(a, b *namespaceCounts) int {
		return cmp.Or(cmp.Compare(b.served, a.served), cmp.Compare(a.name, b.name))
	})
	slices.SortStableFunc(c.found, func(a, b item) int { return a.since.Compare(b.since) })
	c.rows += rowsPerItem * len(c.found)
	return c
}

func (c *census) namespace(name string) *namespaceCounts {
	c.rows++
	n := c.namespaces[name]
	if n == nil {
		n = &namespaceCounts{name: name}
		c.namespaces[name] = n
	}
	return n
}

// lasted reports whether at least d passed between wallMs, in Unix milliseconds, and the time of the census.
func (c *census) lasted(wallMs int64, d time.Duration) bool {
	return c.taken.Sub(time.UnixMilli(wallMs)) >= d
}

func (c *census) countAllocations(view *fsm.View) {
	// While a restore is unconfirmed, one attention item covers all pods. Individual pods then get no quarantine items.
	restoring := view.RestoreOpen()
	for a := range view.Allocations() {
		n := c.namespace(a.GetPod().GetNamespace())
		state := fsmpb.KeyState_KEY_STATE_RESTING
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			state = held
			n.pods++
			n.served += len(a.GetKeys())
		}
		n.keys[state] += uint64(len(a.GetKeys()))
		if hasKeystores(a) {
			c.inKeystores[view.PoolName(a.GetPool())] += len(a.GetKeys())
		}
		if !restoring {
			c.checkQuarantine(a)
		}
	}
}

func (c *census) countShares(view *fsm.View, all *shares.Shares) {
	for m := range view.AllPoolPods() {
		c.namespace(m.GetPod().GetNamespace()).pods++
	}
	for name, keys := range all.SharedByNamespace(view) {
		c.namespace(name).served += keys
	}
}

func (c *census) countRequests(view *fsm.View) {
	for r := range view.Requests() {
		n := c.namespace(r.GetPod().GetNamespace())
		n.waitingPods++
		c.rows += 2 * len(r.GetReserved())
		for _, pubkey := range r.GetReserved() {
			state := view.Key(pubkey).GetState()
			n.keys[state]++
			if state != fsmpb.KeyState_KEY_STATE_FREE {
				if step := view.Deposit(pubkey).GetState(); int(step) < len(n.deposits) {
					n.deposits[step]++
				}
			}
		}
		c.checkRequest(r)
	}
}

func (c *census) countUnconfirmedKeys(view *fsm.View) {
	for k := range view.QuarantinedWithoutPod() {
		c.rows++
		if fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil {
			c.unconfirmed++
			if s := k.GetAdopted(); s != nil && s.GetBlockNumber() == 0 {
				c.atGenesis++
			}
			if k.GetReturned() && fsm.IsOfferedIndex(k) {
				c.returned = append(c.returned, k)
			}
		}
		if fsm.IsContradicted(k) {
			c.contradicted[fsm.PoolID(k)] = append(c.contradicted[fsm.PoolID(k)], k)
		} else if fsm.WaitsForChain(k) {
			c.unchecked++
		}
	}
	for range view.UnplacedKeys() {
		c.rows++
		c.unplaced++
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

func (c *census) countClouds(view *fsm.View) {
	for k := range view.AllClouds() {
		p := c.projects[k.GetProject()]
		if p == nil {
			p = &wire.CloudFigures{Counts: make(map[string]int64)}
			c.projects[k.GetProject()] = p
		}
		p.Counts[string(cloudStates[k.GetState()])]++
		c.rows++
		for row := range view.Certificates(k.GetProject(), k.GetMetadata().GetName()) {
			c.rows++
			if row.GetRemoving() {
				continue
			}
			p.Kubeconfigs++
			if clouds.IsReady(view, row, c.taken) {
				p.Ready++
			}
		}
	}
}
