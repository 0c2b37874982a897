package page

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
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

	Total  int64
	States []keyCount
	// PodCount counts all pods of the pool, both those with their own allocation and those that share keys. MorePods is the
	// number of sharing pods that do not fit in the list.
	PodCount, MorePods int
	Day                wire.PoolDay
	Upcoming           []wire.Proposal
	Pause              *poolPause
	MayPause           bool
}

// keyCount is the number of a pool's keys in one state, with a link to the list of those keys.
type keyCount struct {
	State, Link string
	Count       int64
}

type poolPause struct {
	By, Reason string
	Since      time.Time
	// All is true for a pause of the whole cluster.
	All bool
}

func (v *visit) pools() (any, error) {
	all := v.Keys.Pools
	if all == nil && !v.Limited() {
		all = []wire.Pool{{Name: fsm.DefaultPool, Keys: v.Keys.Counts}}
	}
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
		if section := v.poolSection(p, holders[p.Name]); section.Total > 0 || p.Name != fsm.DefaultPool {
			list.Pools = append(list.Pools, section)
		}
	}
	return list, nil
}

func (v *visit) poolSection(p wire.Pool, holders int) poolSection {
	s := poolSection{Pool: p, PodCount: holders + len(p.Pods), MorePods: max(0, len(p.Pods)-poolRows)}
	// The pods that do not work well come first, so that a long list does not hide them.
	s.Pods = slices.Concat(
		slices.DeleteFunc(slices.Clone(p.Pods), worksWell),
		slices.DeleteFunc(slices.Clone(p.Pods), func(pod wire.PoolPod) bool { return !worksWell(pod) }),
	)[:len(p.Pods)-s.MorePods]
	for _, state := range keyStates {
		if n := p.Keys[string(state.inAPI)]; n > 0 {
			link := "/assignments?" + url.Values{"by": {"key"}, "pool": {p.Name}, "state": {state.filter}}.Encode()
			s.States = append(s.States, keyCount{stateWord(state.filter), link, n})
			s.Total += n
		}
	}
	if i := slices.IndexFunc(v.ChainDuties.PoolDays, func(d wire.PoolDay) bool { return d.Pool == p.Name }); i >= 0 {
		s.Day = v.ChainDuties.PoolDays[i]
	}
	for _, next := range v.ChainDuties.Upcoming {
		if next.Pool == p.Name && len(s.Upcoming) < poolRows {
			s.Upcoming = append(s.Upcoming, next)
		}
	}
	own := v.state.Pause(fsm.PoolTarget(p.Name))
	if pause := cmp.Or(own, v.state.Pause(fsm.AllTarget())); pause != nil {
		s.Pause = &poolPause{
			By: cmp.Or(pause.GetBy(), "the cluster"), Reason: pause.GetReason(), Since: httpserver.Time(pause.GetWallMs()), All: own == nil,
		}
	}
	s.MayPause = s.Pause == nil && v.May("pause")
	return s
}

func hasFault(p wire.PoolPod) bool { return p.Results != nil && len(p.Results.Faults) > 0 }

func worksWell(p wire.PoolPod) bool { return p.Working && !hasFault(p) }

// poolPodStatus returns the state of a pod of a shared pool, in the words of `keysteward pools get`.
func poolPodStatus(p wire.PoolPod) status {
	switch {
	case p.State == "leaving":
		return status{"wait", "Leaving"}
	case p.State != "ready":
		return status{"warn", capital(p.State)}
	case hasFault(p):
		return status{"warn", capital(strings.ReplaceAll(strings.Join(p.Results.Faults, ", "), "-", " "))}
	case p.Working:
		return status{"", "Working"}
	}
	return status{"wait", "Ready, not working"}
}
