package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// podPart is what a pod does in one pool. A name has several parts if the pod serves several pools,
// waits for more keys, or has a successor.
type podPart struct {
	wire.ObjectHealth

	pool   string
	serves bool
	// results counts the keys that only this pod has.
	results results
	// items are about the pod itself, and so concern its pool too.
	items []*item
}

// podParts returns the selected parts that the caller sees, by name.
func (j *judge) podParts(f Filter) (parts []podPart) {
	selects := func(p *fsmpb.Pod, pool uint32) bool {
		return cmp.Or(f.Namespace, p.GetNamespace()) == p.GetNamespace() && cmp.Or(f.Pod, p.GetName()) == p.GetName() &&
			(f.Pool == "" || f.Pool == j.view.PoolName(pool)) &&
			j.caller.SeesInPool(p.GetNamespace(), p.GetName(), j.view.PoolName(pool))
	}
	for h := range j.service.shares.Holdings(j.view) {
		if selects(h.Pod, h.Pool) {
			parts = append(parts, j.holder(h))
		}
	}
	for r := range j.view.Requests() {
		if selects(r.GetPod(), r.GetPool()) {
			parts = append(parts, j.requester(r))
		}
	}
	slices.SortStableFunc(parts, func(a, b podPart) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return parts
}

func (j *judge) newPart(p *fsmpb.Pod, poolID uint32) podPart {
	pool := j.view.PoolName(poolID)
	o := wire.ObjectHealth{Kind: wire.ObjectKindPod, Namespace: p.GetNamespace(), Name: p.GetName(), Pool: poolField(pool)}
	own := []*fsmpb.PauseTarget{fsm.PodInPoolTarget(p, pool), fsm.PodTarget(p)}
	return podPart{ObjectHealth: o, pool: pool, items: slices.Concat(j.byObject.aboutPod(p), j.pauses(own))}
}

func (j *judge) requester(r *fsmpb.Request) podPart {
	part := j.newPart(r.GetPod(), r.GetPool())
	h := wire.Health{
		State: wire.HealthStateWaiting, Since: httpserver.Time(r.GetSinceWallMs()),
		Reason: fmt.Sprintf("It waits for keys: %d of %d are ready.", r.GetReady(), r.GetWant()),
	}
	if r.GetBlocked() {
		h.Reason = "It waits for keys, because an earlier pod of this name may still sign with them."
	}
	part.Health = j.conclude(h, part.items)
	return part
}

func (j *judge) holder(h shares.Holding) podPart {
	part := j.newPart(h.Pod, h.Pool)
	part.Keys = len(h.Keys)
	part.Shared = h.PoolPod != nil
	part.serves = h.Serves()
	if !part.serves {
		own := wire.Health{State: wire.HealthStateIdle, Since: httpserver.Time(h.SinceWallMs), Reason: "Its keys are in quarantine."}
		part.Health = j.conclude(own, part.items)
		return part
	}
	id := resultsID{pool: h.Pool, pod: h.Pod.FullName(), uid: h.Pod.GetUid(), keys: len(h.Keys), remote: h.Remote}
	r := j.resultsOfKeys(id, slices.Values(h.Keys), j.userOf(h))
	pause := j.pauseOf(h)
	r = r.pausedBy(pause)
	own := j.byResults(r)
	switch {
	case pause != nil:
		own = j.paused(pause)
	case part.Shared:
		own = j.sharingPod(h.PoolPod, own)
	case h.Allocation.GetCode() != "":
		own.Reason += " The pod is terminating."
	}
	// The history of a shared key does not say who asked.
	if !part.Shared || own.State == wire.HealthStateWorking {
		part.LastSigned = r.lastSigned
	}
	if !part.Shared {
		part.results = r
	}
	part.Health = j.conclude(own, slices.Concat(part.items, j.byObject.inPod[h.Pod.FullName()], j.aroundPod(h, r, own)))
	return part
}

// pauseOf returns the pause that covers all keys of a pod, or nil. No pause stops keystores.
func (j *judge) pauseOf(h shares.Holding) *fsmpb.Pause {
	if !h.Remote || !j.hasPauses {
		return nil
	}
	return j.view.FirstPause(fsm.TargetsOfPod(h.Pod, j.view.PoolName(h.Pool)))
}

func (j *judge) userOf(h shares.Holding) *user {
	pool := j.view.PoolName(h.Pool)
	u := &user{remote: h.Remote, since: httpserver.Time(h.SinceWallMs)}
	if h.Remote {
		u.since = later(u.since, j.lastPaused.of(fsm.TargetsOfPod(h.Pod, pool)...))
	}
	holder := beacon.Holder{Pool: pool}
	if h.PoolPod == nil {
		holder.Namespace = h.Pod.GetNamespace()
		holder.Pod = h.Pod.GetName()
	}
	u.onChain = j.groupOf(holder)
	return u
}

// aroundPod returns the items about the pod's pool or the cluster that concern the pod too.
func (j *judge) aroundPod(h shares.Holding, r results, own wire.Health) []*item {
	pool := j.view.PoolName(h.Pool)
	var kinds []*attention.Kind
	if r.count[notActive]+r.count[hasExited] < r.keys() {
		kinds = append(kinds, attention.PoolStopped)
	}
	if j.sourceWait.counts[h.Pod.FullName()].waiting > 0 {
		kinds = append(kinds, attention.SourceNotJustified)
	}
	if h.PoolPod != nil { // The chain does not say which pod has missed a shared key's duties.
		kinds = append(kinds, attention.DutiesMissed, attention.VotesWrong)
	}
	if h.PoolPod != nil && own.State == wire.HealthStateFailing {
		kinds = append(kinds, attention.KeysUnserved, attention.KeysLackCopies)
	}
	items := slices.Concat(j.byObject.aboutPool(pool, kinds...), j.ofSigner(r))
	if h.Remote {
		items = append(items, j.pauses(fsm.TargetsOfPod(h.Pod, pool))...)
	}
	for _, it := range j.byObject.inPool[pool] {
		if it.kind == attention.SigningPaused && it.pool != "" && r.count[isPaused] > 0 {
			items = append(items, it)
		}
	}
	return items
}

// sharingPod judges a pod of a shared pool by its own work, because its twin's signatures would
// make it look healthy. A new leader has no record yet, so the replicated state comes first.
func (j *judge) sharingPod(m *fsmpb.PoolPod, ofKeys wire.Health) wire.Health {
	pool := j.view.PoolName(m.GetPool())
	changed := httpserver.Time(m.GetSinceWallMs())
	works := m.GetWork() == fsmpb.PoolPod_WORK_WORKING
	for _, c := range j.coverage() {
		works = works || (c.Pool == pool && c.Working[m.GetPod().GetUid()])
	}
	record := cmp.Or(j.resultsOf(j.view, pool, m), &shares.Results{})
	isNew := j.isRecent(later(changed, j.lastPaused.of(fsm.TargetsOfPod(m.GetPod(), pool)...)))
	switch {
	case m.GetState() == fsmpb.PoolPod_STATE_SILENT:
		return wire.Health{State: wire.HealthStateFailing, Since: changed, Reason: "Its proxy or its validator client does not answer."}
	case m.GetState() == fsmpb.PoolPod_STATE_LEAVING:
		return wire.Health{State: wire.HealthStateWaiting, Since: changed, Reason: "It is leaving, once other pods serve its keys."}
	case record.Failed, m.GetWork() == fsmpb.PoolPod_WORK_FAILED && !isNew:
		return wire.Health{State: wire.HealthStateFailing, Reason: "Its validator client answers, but does not attest."}
	case ofKeys.State.Rank() < wire.HealthStatePaused.Rank():
		return ofKeys
	case len(record.Faults()) > 0:
		return wire.Health{State: wire.HealthStateDegraded, Reason: "It has these faults: " + strings.Join(record.Faults(), ", ") + "."}
	case ofKeys.State != wire.HealthStateWorking, works:
		return ofKeys
	case isNew:
		return wire.Health{State: wire.HealthStateWaiting, Reason: "It is ready, and has yet to attest."}
	}
	return wire.Health{State: wire.HealthStateUnknown, Reason: "It is ready, but no attestation of it is known."}
}

// podObjects returns one object for each name. The worst part stands for it, but a part that serves
// keys goes before one that does not.
func podObjects(parts []podPart) (list []wire.ObjectHealth) {
	var chosen podPart
	for i, part := range parts {
		if i == 0 || part.Namespace != chosen.Namespace || part.Name != chosen.Name {
			chosen = part
			list = append(list, part.ObjectHealth)
			continue
		}
		keys := chosen.Keys + part.Keys
		signed := later(chosen.LastSigned, part.LastSigned)
		if part.standsFor(&chosen) {
			chosen = part
		}
		chosen.Keys = keys
		chosen.LastSigned = signed
		list[len(list)-1] = chosen.ObjectHealth
	}
	return list
}

func (p *podPart) standsFor(other *podPart) bool {
	if p.serves != other.serves {
		return p.serves
	}
	return p.Health.State.Rank() < other.Health.State.Rank()
}
