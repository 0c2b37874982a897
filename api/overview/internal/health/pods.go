package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// podPart is what a pod does in one pool. A pod name has several parts if the pod serves several
// pools, waits for more keys, or has a successor.
type podPart struct {
	grid.Object

	pool   string
	serves bool
	// results counts the keys that only this pod has.
	results duty.KeyResults
	// items are about the pod itself, and so concern its pool too.
	items []*checks.Item
}

// podParts returns the selected parts that the caller sees, sorted by pod name.
func (e *Evaluator) podParts(f Filter) (parts []podPart) {
	selects := func(p *fsmpb.Pod, pool uint32) bool {
		inNamespace := f.Namespace == "" || f.Namespace == p.GetNamespace()
		hasName := f.Pod == "" || f.Pod == p.GetName()
		return inNamespace && hasName && (f.Pool == "" || f.Pool == e.View.PoolName(pool)) &&
			e.caller.SeesInPool(p.GetNamespace(), p.GetName(), e.View.PoolName(pool))
	}
	for h := range e.sources.Shares.Holdings(e.View) {
		if selects(h.Pod, h.Pool) {
			parts = append(parts, e.holderPart(h))
		}
	}
	for r := range e.View.Requests() {
		if selects(r.GetPod(), r.GetPool()) {
			parts = append(parts, e.requesterPart(r))
		}
	}
	slices.SortStableFunc(parts, func(a, b podPart) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return parts
}

func (e *Evaluator) newPart(p *fsmpb.Pod, poolID uint32) podPart {
	pool := e.View.PoolName(poolID)
	o := wire.ObjectHealth{
		Kind:      wire.ObjectKindPod,
		Namespace: p.GetNamespace(),
		Name:      p.GetName(),
		Pool:      httpserver.PoolName(pool),
	}
	own := []*fsmpb.PauseTarget{fsm.PodInPoolTarget(p, pool), fsm.PodTarget(p)}
	items := slices.Concat(e.items.AboutPod(p), e.pauseItemsOf(own))
	return podPart{Object: grid.Object{ObjectHealth: o}, pool: pool, items: items}
}

func (e *Evaluator) requesterPart(r *fsmpb.Request) podPart {
	part := e.newPart(r.GetPod(), r.GetPool())
	h := wire.Health{
		State: wire.HealthStateWaiting, Since: httpserver.Time(r.GetSinceWallMs()),
		Reason: fmt.Sprintf("It waits for keys: %d of %d are ready.", r.GetReady(), r.GetWant()),
	}
	if r.GetBlocked() {
		h.Reason = "It waits for keys, because an earlier pod of this name may still sign with them."
	}
	part.Health = e.worsenByItems(h, part.items)
	return part
}

func (e *Evaluator) holderPart(h shares.Holding) podPart {
	part := e.newPart(h.Pod, h.Pool)
	part.Keys = len(h.Keys)
	part.Shared = h.PoolPod != nil
	part.serves = h.Serves()
	if !part.serves {
		own := wire.Health{
			State:  wire.HealthStateIdle,
			Since:  httpserver.Time(h.SinceWallMs),
			Reason: "Its keys are in quarantine.",
		}
		part.Health = e.worsenByItems(own, part.items)
		return part
	}
	id := resultsID{pool: h.Pool, pod: h.Pod.FullName(), uid: h.Pod.GetUid(), keys: len(h.Keys), remote: h.Remote}
	u := e.userOf(h)
	r := e.resultsOfKeys(id, slices.Values(h.Keys), u)
	part.OnDuty = r.OnDuty()
	r = r.PausedBy(u.Pause)
	own := e.healthFromResults(r)
	switch {
	case u.Pause != nil:
		own = e.pausedHealth(u.Pause)
	case part.Shared:
		own = e.sharingPodHealth(h.PoolPod, own, e.IsRecent(u.Since))
	case h.Allocation.GetCode() != "":
		own.Reason += " The pod is terminating."
	}
	row := grid.HolderOf(part.ObjectHealth)
	if part.Shared {
		row = duty.Holder{Pool: part.pool}
	}
	// The signing history of a shared key does not say which pod asked for the signature.
	if !part.Shared || own.State == wire.HealthStateWorking {
		part.LastSigned = e.signedAt(r.LastSigned, e.sources.Epochs.RowAttestedAt(row))
	}
	part.Health = e.worsenByItems(own,
		slices.Concat(part.items, e.items.InPod[h.Pod.FullName()], e.itemsAffectingPod(h, r, own)))
	if !part.Shared {
		part.results = r
		e.worsenByCells(&part.Object, e.grid.CellsIfLacking(row))
	}
	return part
}

func (e *Evaluator) userOf(h shares.Holding) *duty.User {
	if h.PoolPod != nil {
		return e.UserOfPoolPod(h.PoolPod)
	}
	return e.UserOfAllocation(h.Allocation)
}

// itemsAffectingPod returns the items about the pod's pool or the cluster that concern the pod too.
func (e *Evaluator) itemsAffectingPod(h shares.Holding, r duty.KeyResults, own wire.Health) []*checks.Item {
	pool := e.View.PoolName(h.Pool)
	var kinds []*checks.Kind
	if r.OnDuty() > 0 {
		kinds = append(kinds, checks.PoolStopped)
	}
	if e.SourceWait.Counts[h.Pod.FullName()].Waiting > 0 {
		kinds = append(kinds, checks.SourceNotJustified)
	}
	if h.PoolPod != nil { // The chain does not say which pod has missed a shared key's duties.
		kinds = append(kinds, checks.DutiesMissed, checks.VotesWrong)
	}
	if h.PoolPod != nil && own.State == wire.HealthStateFailing {
		kinds = append(kinds, checks.KeysUnserved, checks.KeysLackCopies)
	}
	items := slices.Concat(e.items.AboutPool(pool, kinds...), e.signerOutageItems(r))
	if h.Remote {
		items = append(items, e.pauseItemsOf(fsm.TargetsOfPod(h.Pod, pool))...)
	}
	for _, it := range e.items.InPool[pool] {
		_, isManyKeys := it.Scope.KeysOfPool()
		if it.Reason == checks.ReasonPause && isManyKeys && r.Count[duty.OutcomePaused] > 0 {
			items = append(items, it)
		}
	}
	return items
}

// sharingPodHealth judges a pod of a shared pool by its own work, because the signatures of other
// pods with the same keys would make it look healthy. A new leader has not collected results of
// pods yet, so the pod's replicated state is checked first.
func (e *Evaluator) sharingPodHealth(m *fsmpb.PoolPod, ofKeys wire.Health, isNew bool) wire.Health {
	pool := e.View.PoolName(m.GetPool())
	changed := httpserver.Time(m.GetSinceWallMs())
	works := m.GetWork() == fsmpb.PoolPod_WORK_WORKING
	for _, c := range e.Coverage() {
		works = works || (c.Pool == pool && c.Working[m.GetPod().GetUid()])
	}
	record := cmp.Or(e.ResultsOf(e.View, pool, m), &shares.Results{})
	switch {
	case e.StateLags && (e.IsStarting || e.items.Outage() == nil):
		return wire.Health{State: wire.HealthStateUnknown, Reason: notCaughtUp}
	case m.GetState() == fsmpb.PoolPod_STATE_SILENT:
		return wire.Health{
			State:  wire.HealthStateFailing,
			Since:  changed,
			Reason: "Its proxy or its validator client does not answer.",
		}
	case m.GetState() == fsmpb.PoolPod_STATE_LEAVING:
		return wire.Health{
			State:  wire.HealthStateWaiting,
			Since:  changed,
			Reason: "It will leave once other pods serve its keys.",
		}
	case record.Failed, m.GetWork() == fsmpb.PoolPod_WORK_FAILED && !isNew:
		return wire.Health{State: wire.HealthStateFailing, Reason: "Its validator client answers, but does not attest."}
	case ofKeys.State.Rank() < wire.HealthStatePaused.Rank():
		return ofKeys
	case len(record.Faults()) > 0:
		return wire.Health{
			State:  wire.HealthStateDegraded,
			Reason: "It has these faults: " + strings.Join(record.Faults(), ", ") + ".",
		}
	case ofKeys.State != wire.HealthStateWorking, works:
		return ofKeys
	case isNew:
		return wire.Health{State: wire.HealthStateWaiting, Reason: "It is ready, but has not attested yet."}
	}
	return wire.Health{State: wire.HealthStateUnknown, Reason: "It is ready, but is not known to have attested."}
}

// podObjects returns one object for each pod name. The part with the worst health represents the
// pod, except that a part that serves keys takes precedence over one that does not.
func podObjects(parts []podPart) (list []grid.Object) {
	var chosen podPart
	for i, part := range parts {
		if i == 0 || part.Namespace != chosen.Namespace || part.Name != chosen.Name {
			chosen = part
			list = append(list, part.Object)
			continue
		}
		keys := chosen.Keys + part.Keys
		onDuty := chosen.OnDuty + part.OnDuty
		signed := duty.LaterOf(chosen.LastSigned, part.LastSigned)
		if part.takesPrecedenceOver(&chosen) {
			chosen = part
		}
		chosen.Keys = keys
		chosen.OnDuty = onDuty
		chosen.LastSigned = signed
		list[len(list)-1] = chosen.Object
	}
	return list
}

func (p *podPart) takesPrecedenceOver(other *podPart) bool {
	if p.serves != other.serves {
		return p.serves
	}
	return p.Health.State.Rank() < other.Health.State.Rank()
}
