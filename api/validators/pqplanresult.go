package validators

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqplan"
	"github.com/keysteward/keysteward/node/format"
)

// These are EIP-8483's highest figures for the gas of one request. It is lower once the contract's
// initial queue has drained, because requests then reuse its storage.
const (
	earlyRegistrationGas, earlyConsolidationGas = 642_800, 582_932
	laterRegistrationGas, laterConsolidationGas = 251_100, 191_252
)

func planEntriesOf(plan pqplan.Plan) []wire.PQPlanEntry {
	entries := make([]wire.PQPlanEntry, len(plan.Entries))
	for i, e := range plan.Entries {
		entries[i] = wire.PQPlanEntry{
			Pubkey: e.Pubkey.String(), Account: httpserver.Int(e.Account),
			SweepThreshold: int(e.SweepThreshold), EffectiveBalance: int(e.EffectiveBalance),
		}
		if e.Target != nil {
			entries[i].Target = e.Target.String()
		}
	}
	return entries
}

func planCostOf(plan pqplan.Plan) wire.PQPlanCost {
	size := leanxmss.FullSize()
	registrations, consolidations := int64(plan.Registrations), int64(plan.Consolidations)
	return wire.PQPlanCost{
		Keys: int64(plan.Keys), KeysToBuild: int64(plan.KeysToBuild), Replacements: int64(plan.Replacements),
		Registrations: registrations, Consolidations: consolidations,
		CacheBytes: int64(plan.KeysToBuild) * int64(leanxmss.XMSS.CacheLength(size)+leanxmss.VRF.CacheLength(size)),
		Gas:        registrations*earlyRegistrationGas + consolidations*earlyConsolidationGas,
		LaterGas:   registrations*laterRegistrationGas + consolidations*laterConsolidationGas,
	}
}

// leftOutOf omits keys without a deposit, unless the caller has named them.
func leftOutOf(facts pqplan.Facts, areNamed bool) []wire.PQLeftOut {
	all := []wire.PQLeftOut{}
	for _, obstacle := range pqplan.Obstacles {
		keys := facts.LeftOut[obstacle]
		if len(keys) == 0 || (obstacle == pqplan.NoDeposit && !areNamed) {
			continue
		}
		slices.SortStableFunc(keys, func(a, b *fsmpb.Key) int {
			return cmp.Compare(a.GetValidatorIndex(), b.GetValidatorIndex())
		})
		group := wire.PQLeftOut{Code: obstacle.Code, Text: obstacle.Text, Action: obstacle.Action}
		for _, k := range keys {
			named := wire.PQLeftOutKey{Pubkey: httpserver.Hex(k.GetPubkey())}
			if k.GetValidatorStatus() != "" {
				named.ValidatorIndex = new(httpserver.Int(k.GetValidatorIndex()))
			}
			group.Keys = append(group.Keys, named)
		}
		all = append(all, group)
	}
	return all
}

func planWarnings(c *httpserver.Call, view *fsm.View, body wire.PQPlanRequest, facts pqplan.Facts) (list []string) {
	if n := facts.WithoutOwnKey; n > 0 {
		list = append(list, format.Count(n, "validator has", "validators have")+" requested a key that the "+
			"cluster lacks (see keysteward pq list): import it with keysteward keys import before you build; "+
			"otherwise pq build derives a key from the mnemonic, and if that differs, pq register needs --replace")
	}
	planned := 0
	for i := range facts.Validators {
		if view.PoolName(facts.Validators[i].Pool) == fsm.NoPool {
			planned++
		}
	}
	if planned > 0 && body.Consolidate {
		who := format.Count(planned, "validator has no pool yet, and is", "validators have no pool yet, and are")
		list = append(list, who+" not consolidated: choose the pool with keysteward keys move, and plan again")
	}
	if len(body.Pubkeys) > 0 || body.Pool == fsm.NoPool || c.Caller.Limited() {
		return list
	}
	inUse := func(k *fsmpb.Key) bool { return k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED }
	if n := len(slices.Collect(filter(view.UnplacedKeys(), inUse))); n > 0 {
		list = append(list, fmt.Sprintf(
			"%s a plan too: choose the pool with keysteward keys move, or plan with --pool '%s'",
			format.Count(n, "key has no pool yet, and needs", "keys have no pool yet, and need"), fsm.NoPool))
	}
	return list
}

// signingWarnings names the planned pools whose pods could not sign after Izar.
func signingWarnings(view *fsm.View, facts pqplan.Facts) (list []string) {
	planned := make(map[uint32]bool)
	for i := range facts.Validators {
		planned[facts.Validators[i].Pool] = true
	}
	remotePods := make(map[uint32]int)
	for a := range view.Allocations() {
		if a.GetRemote() && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			remotePods[a.GetPool()]++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(planned)) {
		var reasons []string
		settings := view.PoolByID(id).GetSettings()
		if n := remotePods[id]; n > 0 {
			reasons = append(reasons, format.Count(n, "pod uses", "pods use")+" the remote signer")
		}
		if settings.GetCopies() > 0 {
			reasons = append(reasons, "it is shared")
		}
		if settings.GetNoKeystores() {
			reasons = append(reasons, "it has keystores: false")
		}
		if len(reasons) > 0 {
			list = append(list, fmt.Sprintf("pool %s could not sign after Izar, because %s: no validator client can "+
				"use a remote signer for post-quantum keys yet, so register anyway, and prepare for keystores",
				view.PoolName(id), strings.Join(reasons, " and ")))
		}
	}
	return list
}
