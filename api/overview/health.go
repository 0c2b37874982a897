package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Health has two sources: the results of an object's keys (healthresults.go), and the attention
// items that concern it (healthitems.go). [healthEvaluator.worsenByItems] combines the two for all
// kinds of objects.

// Filter selects pools, pods or a key. The zero value selects all pools and pods.
type Filter struct {
	Pool, Namespace, Pod string
	Key                  []byte
}

// healthEvaluator computes the health of pools, pods and keys for one caller at one time.
type healthEvaluator struct {
	*fullOverview

	service *Service
	view    *fsm.View
	caller  *access.Caller
	// epoch is the length of an epoch. It is 0 if the chain's clock is unknown.
	epoch time.Duration
	// stateLags is set if this node's state may lack the signatures of a whole epoch.
	stateLags bool
	// lastLeaderContact is when this node last heard from a leader, or zero.
	lastLeaderContact time.Time
	// asksLeader allows asking the leader for a key's own results. It is set only if a single key
	// is evaluated, because a list would cost one request for each key.
	asksLeader bool
	// hasPauses is false while nothing is paused, which saves a lookup for each key.
	hasPauses bool
}

func (s *Service) newHealthEvaluator(c *access.Caller, view *fsm.View) *healthEvaluator {
	age := httpserver.AgeMs(s.node)
	e := &healthEvaluator{
		fullOverview: s.currentOverview(time.Second), service: s, view: view, caller: c, epoch: s.cfg.Epoch,
		stateLags: age < 0 || age > max(s.cfg.Epoch, electionGrace).Milliseconds(),
	}
	if age >= 0 {
		e.lastLeaderContact = e.at.Add(-time.Duration(age) * time.Millisecond)
	}
	for range view.Pauses() {
		e.hasPauses = true
		break
	}
	return e
}

// Health returns the health of the selected objects that the caller sees: pools first, then pods,
// each sorted by name. The attention items in the result can be up to a second old. A visitor
// without sign-in sees no object.
func (s *Service) Health(c access.Caller, f Filter) []wire.ObjectHealth {
	if c.Role == "" {
		return nil
	}
	e := s.newHealthEvaluator(&c, s.node.View())
	if f.Key != nil {
		e.asksLeader = true
		return e.keyObjects(f.Key)
	}
	parts := e.podParts(f)
	list := slices.Concat(e.poolObjects(f, parts), podObjects(parts))
	isAll := f.Pool == "" && f.Namespace == "" && f.Pod == ""
	s.healthChanges.fillInSince(list, e.at, isAll && !c.Limited())
	return list
}

// HealthOfKey returns the health of a key that the caller may list. It is for lists: it scans no
// other keys, and unlike [Service.Health] it does not ask the leader for the key's own results.
func (s *Service) HealthOfKey(c access.Caller, view *fsm.View, k *fsmpb.Key) wire.Health {
	if c.Role == "" {
		return wire.Health{State: wire.HealthStateUnknown, Reason: "Sign in to see its health."}
	}
	return s.newHealthEvaluator(&c, view).keyHealth(k)
}

func (e *healthEvaluator) keyObjects(pubkey []byte) []wire.ObjectHealth {
	k := e.view.Key(pubkey)
	if k == nil || !e.listsKey(k) {
		return nil
	}
	o := wire.ObjectHealth{
		Kind: wire.ObjectKindKey, Name: httpserver.Hex(pubkey), Keys: 1, Health: e.keyHealth(k),
		Pool:   httpserver.PoolName(e.view.PoolOf(k)),
		Shared: k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED,
	}
	o.LastSigned = e.lastAttested(pubkey)
	return []wire.ObjectHealth{o}
}

// listsKey reports whether the caller may list the key, by the same rule as
// [httpserver.Call.Lists].
func (e *healthEvaluator) listsKey(k *fsmpb.Key) bool {
	if e.caller.SeesKey(k) {
		return true
	}
	return e.caller.InPool(e.view.PoolOf(k)) && slices.ContainsFunc(e.service.shares.PodsOf(k), e.seesPod)
}

func (e *healthEvaluator) seesPod(p *fsmpb.Pod) bool {
	return e.caller.Sees(p.GetNamespace(), p.GetName())
}

// worsenByItems adds the items that the caller sees to h, and lowers its state to the worst state
// that they imply. It never improves the state.
func (e *healthEvaluator) worsenByItems(h wire.Health, items []*item) wire.Health {
	items = e.visibleItems(items)
	stateFromResults := h.State
	for _, it := range items {
		if len(h.Items) < maxPerCode {
			h.Items = append(h.Items, it.toWire())
		}
		state := it.impliedState(stateFromResults)
		if state.Rank() < h.State.Rank() {
			h.State = state
			h.Since = it.since
			h.Reason = it.title + "."
		}
	}
	if h.State == stateFromResults && stateFromResults.Rank() <= wire.HealthStateDegraded.Rank() && len(items) > 0 {
		h.Since = cmp.Or(h.Since, items[0].since)
	}
	h.Since = h.Since.UTC()
	return h
}
