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
// items that concern it (healthitems.go). [judge.conclude] joins them for all kinds of objects.

// Filter selects pools, pods or a key. The zero value selects all pools and pods.
type Filter struct {
	Pool, Namespace, Pod string
	Key                  []byte
}

// judge decides on health for one caller at one time.
type judge struct {
	*snapshot

	service *Service
	view    *fsm.View
	caller  *access.Caller
	// epoch is the length of an epoch. It is 0 if the chain's clock is unknown.
	epoch time.Duration
	// behind is set if this node's state may lack the signatures of a whole epoch.
	behind bool
	// heard is when this node last heard from a leader, or zero.
	heard time.Time
	// asksLeader is set if a single key is judged. A list would cost one request for each key.
	asksLeader bool
	// hasPauses saves a search for each key while nothing is paused.
	hasPauses bool
}

func (s *Service) judge(c *access.Caller, view *fsm.View) *judge {
	age := httpserver.AgeMs(s.node)
	j := &judge{
		snapshot: s.snapshot(time.Second), service: s, view: view, caller: c, epoch: s.cfg.Epoch,
		behind: age < 0 || age > max(s.cfg.Epoch, electionGrace).Milliseconds(),
	}
	if age >= 0 {
		j.heard = j.at.Add(-time.Duration(age) * time.Millisecond)
	}
	for range view.Pauses() {
		j.hasPauses = true
		break
	}
	return j
}

// Health returns the health of the selected objects that the caller sees: pools first, then pods,
// each by name. Its items can be up to a second old. A visitor without sign-in sees no object.
func (s *Service) Health(c access.Caller, f Filter) []wire.ObjectHealth {
	if c.Role == "" {
		return nil
	}
	j := s.judge(&c, s.node.View())
	if f.Key != nil {
		j.asksLeader = true
		return j.keyObjects(f.Key)
	}
	parts := j.podParts(f)
	list := slices.Concat(j.poolObjects(f, parts), podObjects(parts))
	isAll := f.Pool == "" && f.Namespace == "" && f.Pod == ""
	s.changes.date(list, j.at, isAll && !c.Limited())
	return list
}

// HealthOfKey returns the health of a key that the caller may list. It is for lists: it scans no
// other keys, and unlike [Service.Health] it does not ask the leader for the key's own results.
func (s *Service) HealthOfKey(c access.Caller, view *fsm.View, k *fsmpb.Key) wire.Health {
	if c.Role == "" {
		return wire.Health{State: wire.HealthStateUnknown, Reason: "Sign in to see its health."}
	}
	return s.judge(&c, view).key(k)
}

func (j *judge) keyObjects(pubkey []byte) []wire.ObjectHealth {
	k := j.view.Key(pubkey)
	if k == nil || !j.listsKey(k) {
		return nil
	}
	o := wire.ObjectHealth{
		Kind: wire.ObjectKindKey, Name: httpserver.Hex(pubkey), Keys: 1, Health: j.key(k),
		Pool:   poolField(j.view.PoolOf(k)),
		Shared: k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED,
	}
	o.LastSigned = j.lastAttested(pubkey)
	return []wire.ObjectHealth{o}
}

// listsKey has the rule of [httpserver.Call.Lists].
func (j *judge) listsKey(k *fsmpb.Key) bool {
	if j.caller.SeesKey(k) {
		return true
	}
	return j.caller.InPool(j.view.PoolOf(k)) && slices.ContainsFunc(j.service.shares.PodsOf(k), j.sees)
}

func (j *judge) sees(p *fsmpb.Pod) bool { return j.caller.Sees(p.GetNamespace(), p.GetName()) }

func poolField(name string) string {
	if name == fsm.DefaultPool {
		return ""
	}
	return name
}

// conclude makes a state worse by the items that the caller sees. It never makes one better.
func (j *judge) conclude(h wire.Health, items []*item) wire.Health {
	items = j.shown(items)
	own := h.State
	for _, it := range items {
		if len(h.Items) < maxPerCode {
			h.Items = append(h.Items, it.wire())
		}
		state := it.impliedState(own)
		if state.Rank() < h.State.Rank() {
			h.State = state
			h.Since = it.since
			h.Reason = it.title + "."
		}
	}
	if h.State == own && own.Rank() <= wire.HealthStateDegraded.Rank() && len(items) > 0 {
		h.Since = cmp.Or(h.Since, items[0].since)
	}
	h.Since = h.Since.UTC()
	return h
}
