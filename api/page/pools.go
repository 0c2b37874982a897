package page

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/format"
)

const (
	pagePools = 20
	// poolRows limits the pods and the proposals that are listed for one pool.
	poolRows = 12
)

type poolList struct {
	Pools []poolSection
	Next  string
}

type poolSection struct {
	wire.Pool

	Health wire.Health
	Needs  attentionRows
	Grid   *grid
	Total  int64
	States []keyCount
	// Izar is zero until Heze is scheduled. IzarStates has its counts in order, without links.
	Izar       wire.PQPoolCounts
	IzarStates []keyCount
	// PodCount counts all pods of the pool, both those with their own allocation and those that
	// share keys. MorePods is the number of sharing pods that do not fit in the list.
	PodCount, MorePods int
	Day                wire.PoolDay
	Upcoming           []wire.Proposal
	MayPause           bool

	health healthIndex
}

// HealthOf returns the health of one of the pool's pods.
func (s *poolSection) HealthOf(p wire.PoolPod) wire.Health {
	return s.health[format.PodName(p.Namespace, p.Pod)]
}

// keyCount is the number of a pool's keys in one state, with a link to the list of those keys.
type keyCount struct {
	State, Link string
	Count       int64
}

func (v *viewRequest) pools() (any, error) {
	all := v.Keys.Pools
	if all == nil && !v.Limited() {
		all = []wire.Pool{{Name: fsm.DefaultPool, Keys: v.Keys.Counts}}
	}
	if name := v.Param("open"); name != "" {
		all = slices.DeleteFunc(slices.Clone(all), func(p wire.Pool) bool { return p.Name != name })
		if len(all) == 0 {
			return nil, problem.New(problem.NotFound,
				"pool %s does not exist, or you have no access to it", problem.Quote(name))
		}
		v.View.Title = "Pool " + name
	}
	health := v.healthOf(overview.Filter{Pool: v.Param("open")})
	holders := map[string]int{}
	for h := range v.call.Shares().Holdings(v.state) {
		if h.PoolPod == nil && h.Serves() {
			holders[v.state.PoolName(h.Pool)]++
		}
	}
	credentials := v.credentials.Of(v.state)
	var list poolList
	first := max(0, slices.IndexFunc(all, func(p wire.Pool) bool { return p.Name == v.Param("after") }))
	for _, p := range all[first:] {
		if len(list.Pools) == pagePools {
			list.Next = p.Name
			break
		}
		p.Credentials = credentials[v.state.Pool(p.Name).GetId()]
		if section := v.poolSection(p, holders[p.Name], health); section.Total > 0 || p.Name != fsm.DefaultPool {
			list.Pools = append(list.Pools, section)
		}
	}
	return list, nil
}

func (v *viewRequest) poolSection(p wire.Pool, holders int, health healthIndex) poolSection {
	s := poolSection{
		Pool: p, PodCount: holders + len(p.Pods), MorePods: max(0, len(p.Pods)-poolRows),
		Health: health[p.Name], Grid: v.gridOf(overview.Filter{Pool: p.Name}), health: health,
	}
	for _, item := range s.Health.Items {
		s.Needs.First = append(s.Needs.First, v.attentionRowOf(item))
	}
	// The pods that do not work come first, so that a long list does not hide them.
	works := func(pod wire.PoolPod) bool { return s.HealthOf(pod).State == wire.HealthStateWorking }
	s.Pods = slices.Concat(
		slices.DeleteFunc(slices.Clone(p.Pods), works),
		slices.DeleteFunc(slices.Clone(p.Pods), func(pod wire.PoolPod) bool { return !works(pod) }),
	)[:len(p.Pods)-s.MorePods]
	for _, state := range keyStates {
		if n := p.Keys[string(state.inAPI)]; n > 0 {
			link := "/assignments?" + url.Values{"by": {"key"}, "pool": {p.Name}, "state": {state.filter}}.Encode()
			s.States = append(s.States, keyCount{stateLabel(state.filter), link, n})
			s.Total += n
		}
	}
	if i := slices.IndexFunc(v.ChainDuties.PoolDays, func(d wire.PoolDay) bool { return d.Pool == p.Name }); i >= 0 {
		s.Day = v.ChainDuties.PoolDays[i]
	}
	s.Izar, s.IzarStates = izarCountsOf(v.PostQuantum, p.Name)
	for _, next := range v.ChainDuties.Upcoming {
		if next.Pool == p.Name && len(s.Upcoming) < poolRows {
			s.Upcoming = append(s.Upcoming, next)
		}
	}
	pause := cmp.Or(v.state.Pause(fsm.PoolTarget(p.Name)), v.state.Pause(fsm.AllTarget()))
	s.MayPause = pause == nil && v.May("pause")
	return s
}

func izarCountsOf(all []wire.PQPoolCounts, pool string) (counts wire.PQPoolCounts, states []keyCount) {
	i := slices.IndexFunc(all, func(p wire.PQPoolCounts) bool { return p.Pool == pool })
	if i < 0 {
		return counts, nil
	}
	for _, state := range pq.States {
		if n := all[i].States[string(state)]; n > 0 {
			states = append(states, keyCount{State: string(state), Count: n})
		}
	}
	return all[i], states
}
