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
	// lastCurrent is when this node's state was last known to be current, or zero.
	lastCurrent time.Time
	// grid is nil if the chain has no epochs yet, or its clock is unknown.
	grid *gridBuilder
	// asksLeader allows asking the leader for a key's own results. It is set only if a single key
	// is evaluated, because a list would cost one request for each key.
	asksLeader bool
	// hasPauses is false while nothing is paused, which saves a lookup for each key.
	hasPauses bool
}

// newHealthEvaluator evaluates the given view, or the present state if view is nil.
func (s *Service) newHealthEvaluator(c *access.Caller, view *fsm.View) *healthEvaluator {
	age := httpserver.AgeMs(s.node)
	ov := s.currentOverview(time.Second)
	if view == nil {
		view = s.node.View()
	}
	e := &healthEvaluator{
		fullOverview: ov, service: s, view: view, caller: c, epoch: s.cfg.Epoch, grid: s.newGridBuilder(view),
	}
	if age >= 0 {
		e.lastCurrent = e.at.Add(-time.Duration(age) * time.Millisecond)
	}
	if e.currentAt.Before(e.lastCurrent) {
		e.lastCurrent = e.currentAt
	}
	e.stateLags = e.at.Sub(e.lastCurrent) > max(s.cfg.Epoch, electionGrace)
	for range view.Pauses() {
		e.hasPauses = true
		break
	}
	return e
}

// Health returns the health of the selected objects that the caller sees: pools first, then pods,
// each sorted by name. The attention items in the result can be up to a second old. A visitor
// without sign-in sees no object.
func (s *Service) Health(c access.Caller, f Filter) (list []wire.ObjectHealth) {
	if c.Role == "" {
		return nil
	}
	for _, o := range s.newHealthEvaluator(&c, nil).objects(f) {
		list = append(list, o.ObjectHealth)
	}
	return list
}

func (e *healthEvaluator) objects(f Filter) []judgedObject {
	if e.caller.Role == "" {
		return nil
	}
	if f.Key != nil {
		e.asksLeader = true
		return e.keyObjects(f.Key)
	}
	parts := e.podParts(f)
	list := slices.Concat(e.poolObjects(f, parts), podObjects(parts))
	isAll := f.Pool == "" && f.Namespace == "" && f.Pod == ""
	e.service.healthChanges.fillInSince(list, e.at, isAll && !e.caller.Limited(), e.isStarting || e.stateLags)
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

func (e *healthEvaluator) keyObjects(pubkey []byte) []judgedObject {
	k := e.view.Key(pubkey)
	if k == nil || !e.listsKey(k) {
		return nil
	}
	o := wire.ObjectHealth{
		Kind: wire.ObjectKindKey, Name: httpserver.Hex(pubkey), Keys: 1, Health: e.keyHealth(k),
		Pool:   httpserver.PoolName(e.view.PoolOf(k)),
		Shared: k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED,
	}
	o.LastSigned = e.signedAt(e.lastAttested(pubkey), e.service.cfg.Epochs.KeyAttestedAt(k))
	judged := judgedObject{ObjectHealth: o}
	if e.grid != nil {
		e.worsenByCells(&judged, e.grid.cellsOfKey(e.caller, k))
	}
	return []judgedObject{judged}
}

// signedAt returns the time of the last attestation, given the start of its epoch and the time that
// the ledger has. The start of the epoch can be minutes too early, so it stands in only for an old
// attestation.
func (e *healthEvaluator) signedAt(epochStart, inLedger time.Time) time.Time {
	switch {
	case epochStart.IsZero():
	case !inLedger.Before(epochStart):
		return inLedger
	case !e.isRecent(epochStart):
		return epochStart
	}
	return time.Time{}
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
		if h.MissingKeys == nil {
			h.MissingKeys = it.keys
		}
		state := it.impliedState(stateFromResults)
		if state.Rank() < h.State.Rank() {
			h.State = state
			h.Since = it.start()
			h.Reason = it.title + "."
		}
	}
	if h.State == stateFromResults && stateFromResults.Rank() <= wire.HealthStateDegraded.Rank() && len(items) > 0 {
		h.Since = cmp.Or(h.Since, items[0].start())
	}
	h.Since = h.Since.UTC()
	return h
}
