// Package health says whether pools, pods and keys work. Health has two sources: the results of an
// object's keys (results.go), and the attention items that concern it (items.go), which can only
// make it worse.
package health

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/overview/internal/grid"
)

// Filter selects pools, pods or a key. The zero value selects all pools and pods.
type Filter struct {
	Pool, Namespace, Pod string
	Key                  []byte
}

// Evaluator computes the health of pools, pods and keys for one caller at one time.
type Evaluator struct {
	facts.KeyJudge

	items   *checks.List
	sources *facts.Sources
	memory  *Memory
	caller  *access.Caller
	// grid is nil if the chain has no epochs yet, or its clock is unknown.
	grid *grid.Builder
	// asksLeader allows asking the leader for a key's own results. It is set only if a single key
	// is evaluated, because a list would cost one request for each key.
	asksLeader bool
}

// NewEvaluator returns an evaluator for one request.
func (m *Memory) NewEvaluator(
	j facts.KeyJudge, items *checks.List, sources *facts.Sources, c *access.Caller,
) *Evaluator {
	e := &Evaluator{KeyJudge: j, items: items, sources: sources, memory: m, caller: c}
	e.grid = grid.NewBuilder(&e.KeyJudge, sources)
	return e
}

// Objects returns the selected objects that the caller sees: pools first, then pods, each sorted by
// name.
func (e *Evaluator) Objects(f Filter) []grid.Object {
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
	e.memory.changes.fillInSince(list, e.At, isAll && !e.caller.Limited(), e.IsStarting || e.StateLags)
	return list
}

// signedAt returns the time of the last attestation, given the start of its epoch and the time that
// the ledger has. The start of the epoch can be minutes too early, so it stands in only for an old
// attestation.
func (e *Evaluator) signedAt(epochStart, inLedger time.Time) time.Time {
	switch {
	case epochStart.IsZero():
	case !inLedger.Before(epochStart):
		return inLedger
	case !e.IsRecent(epochStart):
		return epochStart
	}
	return time.Time{}
}
