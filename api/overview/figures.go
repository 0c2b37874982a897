package overview

import (
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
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

func (sc *stateScan) keyFigures(view *fsm.View, caller *access.Caller) (wire.KeyFigures, wire.DepositFigures) {
	k := wire.KeyFigures{Counts: make(map[string]int64), Namespaces: []wire.NamespaceFigures{}}
	d := wire.DepositFigures{Counts: make(map[string]int64)}
	add := func(keys, deposits []uint64) {
		addCounts(k.Counts, keyStates, keys)
		addCounts(d.Counts, pendingStates, deposits)
	}
	add(nil, nil)
	if !caller.Limited() {
		add(view.Meta().GetKeyCounts(), view.Meta().GetDepositCounts())
	}
	for _, n := range sc.largestNamespaces {
		if !caller.Sees(n.name, "") {
			continue
		}
		if caller.Limited() {
			add(n.keys[:], n.deposits[:])
		}
		k.Pods += n.pods
		k.WaitingPods += n.waitingPods
		if n.pods > 0 && len(k.Namespaces) < maxNamespaces {
			k.Namespaces = append(k.Namespaces, wire.NamespaceFigures{Name: n.name, Pods: n.pods, Keys: n.served})
		}
	}
	for _, n := range d.Counts {
		d.Pending += n
	}
	if s := view.DepositStatus(); s.GetCode() != "" && (!caller.Limited() || k.WaitingPods > 0) {
		d.Waiting = wire.Reason{Code: s.GetCode(), Detail: s.GetDetail(), Since: httpserver.Time(s.GetSinceWallMs())}
	}
	return k, d
}

// addPools adds the list of pools to the key statistics k. If the caller's access is restricted to
// certain pools, addPools also counts the caller's keys and pods. The cached counts cannot be used
// for that, because they are grouped by namespace only.
func addPools(k *wire.KeyFigures, view *fsm.View, caller *access.Caller, pools []wire.Pool) {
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
		if isHeld(a) && caller.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName()) {
			k.Pods++
		}
	}
	for r := range view.Requests() {
		if caller.Sees(r.GetPod().GetNamespace(), r.GetPod().GetName()) {
			k.WaitingPods++
		}
	}
}

// addShares adds shared pools to the key statistics k, for a caller that may see only part of the
// cluster. It counts the shared keys that are assigned to the caller's pods, and the pods in the
// caller's pools. The cached counts do not say which caller these keys and pods belong to.
func addShares(k *wire.KeyFigures, view *fsm.View, caller *access.Caller, all *shares.Shares) {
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

func (sc *stateScan) cloudFigures(caller *access.Caller) wire.CloudFigures {
	sum := wire.CloudFigures{Counts: make(map[string]int64)}
	for name, p := range sc.projects {
		if !caller.SeesProject(name) {
			continue
		}
		sum.Kubeconfigs += p.Kubeconfigs
		sum.Ready += p.Ready
		for state, n := range p.Counts {
			sum.Counts[state] += n
		}
	}
	return sum
}

func parseWei(decimal string) *big.Int {
	if n, ok := new(big.Int).SetString(decimal, 10); ok {
		return n
	}
	return new(big.Int)
}

func (s *Service) moneyFigures(f *fsmpb.Funds) wire.Money {
	if len(f.GetAccount()) == 0 {
		return wire.Money{}
	}
	left := new(big.Int).Sub(parseWei(f.GetBalanceWei()), parseWei(f.GetInFlightWei()))
	if left.Sign() < 0 {
		left.SetInt64(0)
	}
	m := wire.Money{
		Account:     httpserver.Hex(f.GetAccount()),
		BalanceWei:  f.GetBalanceWei(),
		InFlightWei: f.GetInFlightWei(),
		WaitingWei:  f.GetWaitingWei(),
		MissingWei:  f.GetMissingWei(),
		LeftWei:     left.String(),
		GasPriceWei: f.GetGasPriceWei(),
		At:          httpserver.Time(f.GetWallMs()),
	}
	if s.cfg.KeyCost == nil {
		return m
	}
	m.MaxFeeWei = strconv.FormatUint(s.cfg.MaxFeeWei, 10)
	if left.Sub(left, parseWei(f.GetWaitingWei())).Sign() > 0 {
		// On a test chain, the balance can be so large that the number of keys overflows.
		m.KeysLeft = math.MaxInt64
		if left.Div(left, s.cfg.KeyCost(parseWei(f.GetGasPriceWei()))).IsInt64() {
			m.KeysLeft = left.Int64()
		}
	}
	return m
}

func failingPods(objects []judgedObject) (n int) {
	for _, o := range objects {
		if o.Kind == wire.ObjectKindPod && o.Health.State == wire.HealthStateFailing {
			n++
		}
	}
	return n
}

// commitTimes merges the members' commit times of the last hour. If a minute had two leaders, it
// uses the slower times.
func (ov *fullOverview) commitTimes() []wire.CommitMinute {
	minutes := make(map[int64]wire.CommitMinute)
	for _, r := range ov.reports {
		for _, m := range r.Commits {
			if other := minutes[m.Start.Unix()]; ov.at.Sub(m.Start) < time.Hour {
				m.Entries += other.Entries
				m.MedianMs = max(m.MedianMs, other.MedianMs)
				m.P99Ms = max(m.P99Ms, other.P99Ms)
				minutes[m.Start.Unix()] = m
			}
		}
	}
	return slices.SortedFunc(maps.Values(minutes), func(a, b wire.CommitMinute) int { return a.Start.Compare(b.Start) })
}
