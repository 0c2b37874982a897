package validators

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

// maxCheckedKeys is about as many public keys as fit into the body of a request.
const maxCheckedKeys = 10_000

// checkedOperations omits the stake changes, because their own preview reports their conditions.
var checkedOperations = map[wire.KeyCheckOperation]conditions.Operation{
	wire.KeyCheckOperationErase:  conditions.Erase,
	wire.KeyCheckOperationExit:   conditions.Exit,
	wire.KeyCheckOperationExport: conditions.Export,
	wire.KeyCheckOperationImport: conditions.Import,
	wire.KeyCheckOperationMove:   conditions.Move,
	wire.KeyCheckOperationRetire: conditions.Retire,
}

// checkKeys reports the conditions of the given keys that matter for an operation, such as being in
// use or imported. For each condition it says whether the operation would warn, need force, or be
// refused.
func (s *Service) checkKeys(c *httpserver.Call, body wire.KeyCheck) (httpserver.Answer, error) {
	op, known := checkedOperations[body.Operation]
	switch {
	case !known:
		return httpserver.Answer{}, problem.BadField("operation", "must be erase, exit, export, import, move or retire")
	case op != conditions.Import && (op == conditions.Move) != (body.Pool != ""):
		return httpserver.Answer{}, problem.BadField("pool",
			"required for a move, optional for an import, and not allowed for other operations")
	case body.Pool != "" && !c.Caller.HasPool(body.Pool):
		return httpserver.Answer{}, c.DenyAccess("pool " + problem.Quote(body.Pool))
	}
	pubkeys, err := pubkeyList(body.Pubkeys, maxCheckedKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	facts := recordedFacts(c, view, pubkeys)
	if op == conditions.Move {
		facts, err = movingFacts(view, facts, body.Pool)
		if err != nil {
			return httpserver.Answer{}, err
		}
	}
	for i, f := range facts {
		if op == conditions.Import && view.CanReturn(f.Key) {
			facts[i].Destination = body.Pool
		}
	}
	if op == conditions.Import || op == conditions.Move {
		s.addOwners(c, view, facts)
	}
	if op.NeedsIncoming() {
		s.addIncoming(c, facts)
	}
	return httpserver.OK(wire.KeyFindings{Findings: findingsOf(op, facts)}), nil
}

// recordedFacts returns what the state records about each key. It leaves out repeated and unknown
// keys, and keys in pools that the caller has no access to.
func recordedFacts(c *httpserver.Call, view *fsm.View, pubkeys [][]byte) []conditions.Facts {
	facts := make([]conditions.Facts, 0, len(pubkeys))
	seen := make(map[string]bool, len(pubkeys))
	for _, pubkey := range pubkeys {
		k := view.Key(pubkey)
		if k != nil && !seen[string(pubkey)] && c.Caller.HasPool(view.PoolOf(k)) {
			facts = append(facts, conditions.Recorded(view, k))
		}
		seen[string(pubkey)] = true
	}
	return facts
}

// movingFacts returns the facts of the keys that would change their pool. It assumes that the keys
// are moved in batches of maxMove.
func movingFacts(view *fsm.View, facts []conditions.Facts, pool string) (moving []conditions.Facts, _ error) {
	all := make(map[string]bool, len(facts))
	for i, f := range facts {
		all[string(f.Key.GetPubkey())] = true
		facts[i].Moving = all
	}
	for batch := range slices.Chunk(facts, maxMove) {
		move := &fsmpb.MoveKeys{Pool: httpserver.PoolName(pool)}
		for _, f := range batch {
			move.Pubkeys = append(move.Pubkeys, f.Key.GetPubkey())
		}
		effects, refusal := view.ForeseeMove(move)
		if refusal != nil {
			return nil, refusal
		}
		moving = append(moving, withDestination(batch, pool, effects)...)
	}
	return moving, nil
}

func withDestination(facts []conditions.Facts, pool string, effects fsm.MoveEffects) (moving []conditions.Facts) {
	for _, f := range facts {
		if f.View.PoolOf(f.Key) != pool {
			f.Destination = pool
			f.PodFollows = effects.Losses[fsm.PodTarget(f.Key.GetHolder()).GetName()] == 0
			moving = append(moving, f)
		}
	}
	return moving
}

func findingsOf(op conditions.Operation, facts []conditions.Facts) []wire.KeyFinding {
	list := []wire.KeyFinding{}
	for _, found := range conditions.Check(op, facts...) {
		pubkeys := make([]string, len(found.Keys))
		for i, k := range found.Keys {
			pubkeys[i] = httpserver.Hex(k.GetPubkey())
		}
		list = append(list, wire.KeyFinding{
			Condition: found.Code,
			Decision:  wire.KeyFindingDecision(found.Decision),
			Pubkeys:   pubkeys,
			Text:      nameKeys(pubkeys) + ": " + found.Text,
		})
	}
	return list
}

func nameKeys(pubkeys []string) string {
	const maxNamed = 5
	if len(pubkeys) == 1 {
		return "key " + pubkeys[0]
	}
	var names []string
	for _, pubkey := range pubkeys[:min(len(pubkeys), maxNamed)] {
		names = append(names, fmt.Sprintf("%.14s…", pubkey))
	}
	if len(pubkeys) > maxNamed {
		names = append(names, "and more")
	}
	return fmt.Sprintf("%d keys (%s)", len(pubkeys), strings.Join(names, ", "))
}
