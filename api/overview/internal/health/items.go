package health

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// worsenByItems adds the items that the caller sees to h, and lowers its state to the worst state
// that they imply. It never improves the state.
func (e *Evaluator) worsenByItems(h wire.Health, items []*checks.Item) wire.Health {
	items = checks.VisibleWithStandIns(items, e.caller)
	stateFromResults := h.State
	for _, it := range items {
		if len(h.Items) < checks.MaxPerCode {
			h.Items = append(h.Items, it.ToWire(e.caller))
		}
		if h.MissingKeys == nil {
			h.MissingKeys = it.MissingKeys
		}
		state := impliedState(it, stateFromResults)
		if state.Rank() < h.State.Rank() {
			h.State = state
			h.Since = it.Start()
			h.Reason = it.Title + "."
		}
	}
	first := slices.IndexFunc(items, func(it *checks.Item) bool { return !it.Kind.IsAhead })
	if h.State == stateFromResults && stateFromResults.Rank() <= wire.HealthStateDegraded.Rank() && first >= 0 {
		h.Since = cmp.Or(h.Since, items[first].Start())
	}
	h.Since = h.Since.UTC()
	return h
}

// pauseItemsOf returns an item for each of the targets that is paused. The targets must not be
// keys.
func (e *Evaluator) pauseItemsOf(targets []*fsmpb.PauseTarget) (items []*checks.Item) {
	for _, t := range targets {
		if p := e.View.Pause(t); p != nil {
			items = append(items, new(checks.WidePauseItem(p)))
		}
	}
	return items
}

// pausedHealth describes a pause. Only callers who see the pause's item learn who paused signing
// and why.
func (e *Evaluator) pausedHealth(p *fsmpb.Pause) wire.Health {
	it := checks.WidePauseItem(p)
	if k := e.View.PausedKey(p.GetTarget()); k != nil {
		it = checks.KeyPauseItem(p, k)
	}
	h := wire.Health{State: wire.HealthStatePaused, Since: httpserver.Time(p.GetWallMs()), Reason: "Signing is paused."}
	if it.Scope.IsVisibleTo(e.caller) {
		h.Reason = it.Text
	}
	return h
}

// signerOutageItems returns the item which says that the remote signer signs nothing, if some of
// the keys in r need the remote signer.
func (e *Evaluator) signerOutageItems(r duty.KeyResults) []*checks.Item {
	it := e.items.Outage()
	if it == nil || r.Remote == 0 {
		return nil
	}
	if e.IsStarting && e.At.Sub(it.Since) < facts.ElectionTime {
		return nil // The other nodes may well have a leader, and sign.
	}
	return []*checks.Item{it}
}

// explainedByPause has the critical kinds that say only that nothing is signed.
var explainedByPause = checks.NotAttestingAnd(checks.NoLeader, checks.WritesStalled, checks.SourceNotJustified)

// impliedState returns the best state that an object with this item can have, given its own
// results.
func impliedState(it *checks.Item, own wire.HealthState) wire.HealthState {
	isCritical := it.Kind.Severity == wire.SeverityCritical
	switch {
	case it.Kind.IsAhead:
		return own
	case own == wire.HealthStatePaused && (!isCritical || slices.Contains(explainedByPause, it.Kind)):
		return own
	case isCritical:
		return wire.HealthStateFailing
	}
	return wire.HealthStateDegraded
}
