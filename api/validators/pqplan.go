package validators

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/pqplan"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const (
	// maxPlanBody is enough for [wire.MaxPlannedKeys] public keys.
	maxPlanBody = 16 << 20
	// planLookupTimeout limits each of the two rounds in which a plan asks other programs.
	planLookupTimeout = wire.PQPlanTime / 3
)

// planPQ answers with a plan, and stores none. It takes the validators from the state, which is at
// most an epoch behind the chain, and asks the beacon node only about its queues and new targets.
func (s *Service) planPQ(c *httpserver.Call, body wire.PQPlanRequest) (httpserver.Answer, error) {
	if err := cmp.Or(checkPlanRequest(body), c.Barrier()); err != nil {
		return httpserver.Answer{}, err
	}
	keys, err := keysToPlan(c, c.Node().View(), body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	chainID, err := s.chainToPlan(c.Node().View())
	if err != nil {
		return httpserver.Answer{}, err
	}
	read := s.readForPlan(c.Context(), keys)
	view := c.Node().View()
	keys, err = keysToPlan(c, view, body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	facts := pqplan.Survey(view, keys, read.queues)
	options := pqplan.Options{StartOver: body.StartOver}
	separate := pqplan.New(facts.Validators, options)
	options.Consolidate, options.TargetETH = true, uint32(body.TargetEth) //nolint:gosec // checked
	consolidated := pqplan.New(facts.Validators, options)
	plan := separate
	if body.Consolidate {
		plan = consolidated
	}
	if err := s.checkConsolidations(c, body, plan, read.queuesErr); err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.OK(wire.PQPlanResult{
		Plan:     wire.PQPlan{ChainID: httpserver.Int(chainID), Entries: planEntriesOf(plan)},
		Separate: planCostOf(separate), Consolidated: planCostOf(consolidated),
		LeftOut:   leftOutOf(facts, len(body.Pubkeys) > 0),
		NeedsSeed: plan.KeysToBuild > 0 && view.Secret(fsm.SecretSeed) == nil,
		Warnings:  slices.Concat(read.warnings(c), planWarnings(c, view, body, facts), signingWarnings(view, facts)),
	}), nil
}

func checkPlanRequest(body wire.PQPlanRequest) error {
	switch {
	case body.Pool == "" && len(body.Pubkeys) == 0:
		return problem.BadField("pool", "give a pool, pubkeys, or both")
	case len(body.Pubkeys) > wire.MaxPlannedKeys:
		return problem.BadField("pubkeys", "%d public keys: expected at most %d",
			len(body.Pubkeys), wire.MaxPlannedKeys)
	case body.TargetEth != 0 && (body.TargetEth < fsm.MinSweepThreshold || body.TargetEth > fsm.MaxSweepThreshold):
		return problem.BadField("targetEth", "%d: expected %d to %d",
			body.TargetEth, fsm.MinSweepThreshold, fsm.MaxSweepThreshold)
	}
	return nil
}

// keysToPlan returns the named keys, or else those of the pool. A key that the caller may not see
// does not exist.
func keysToPlan(c *httpserver.Call, view *fsm.View, body wire.PQPlanRequest) (keys []*fsmpb.Key, err error) {
	if body.Pool != "" && !c.Caller.HasPool(body.Pool) {
		return nil, c.DenyAccess("pool " + problem.Quote(body.Pool))
	}
	if err := checkPool(view, body.Pool); err != nil && body.Pool != fsm.NoPool {
		return nil, err
	}
	names := make(map[uint32]string)
	poolOf := func(k *fsmpb.Key) string {
		if names[fsm.PoolID(k)] == "" {
			names[fsm.PoolID(k)] = view.PoolOf(k)
		}
		return names[fsm.PoolID(k)]
	}
	if len(body.Pubkeys) == 0 {
		return slices.Collect(filter(view.Keys(nil), func(k *fsmpb.Key) bool { return poolOf(k) == body.Pool })), nil
	}
	seen := make(map[*fsmpb.Key]bool, len(body.Pubkeys))
	for _, text := range body.Pubkeys {
		pubkey, err := pubkeyField("pubkeys", text)
		if err != nil {
			return nil, err
		}
		switch k := view.Key(pubkey); {
		case k == nil || !c.Caller.HasPool(poolOf(k)):
			return nil, problem.New(problem.NotFound, "key %s does not exist", httpserver.Hex(pubkey))
		case body.Pool != "" && poolOf(k) != body.Pool:
			return nil, problem.BadField("pubkeys", "key %s is not in pool %s", httpserver.Hex(pubkey), body.Pool)
		case !seen[k]:
			seen[k] = true
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// chainToPlan returns the chain ID, or why this cluster cannot plan.
func (s *Service) chainToPlan(view *fsm.View) (uint64, error) {
	chainID := s.pqChainID(view)
	if chainID == 0 && s.cfg.Stakes != nil {
		chainID = s.cfg.Stakes.Network.ChainID
	}
	switch level := view.Meta().GetFeatureLevel(); {
	case level < fsm.ReturnLevel:
		return 0, problem.New(problem.FeatureLevel,
			"post-quantum keys need feature level %d, and the cluster is at %d: finish the upgrade of all members",
			fsm.ReturnLevel, level)
	case s.cfg.Beacon == nil:
		return 0, problem.New(problem.WrongState,
			"a plan needs each validator's status and withdrawal address: start the servers with --beacon-api")
	case chainID == 0:
		return 0, problem.New(problem.WrongState,
			"post-quantum keys depend on the chain ID, which is unknown: start the servers with --chain-id")
	}
	return chainID, nil
}

// planReading is what other programs have said before a plan is made.
type planReading struct {
	queues                 pqplan.Queues
	queuesErr, requestsErr error
}

// readForPlan reads the beacon chain's queues, and brings the requests in the state up to date.
func (s *Service) readForPlan(ctx context.Context, keys []*fsmpb.Key) (r planReading) {
	ctx, cancel := context.WithTimeout(ctx, planLookupTimeout)
	defer cancel()
	var refreshing sync.WaitGroup
	if s.cfg.PQ.Chain != nil {
		refreshing.Go(func() { r.requestsErr = s.cfg.PQ.Chain.Refresh(ctx) })
	}
	seen := slices.DeleteFunc(slices.Clone(keys), func(k *fsmpb.Key) bool { return k.GetValidatorStatus() == "" })
	if len(seen) > 0 {
		r.queues.Incoming, r.queuesErr = s.readIncoming(ctx, seen)
	}
	r.queues.HasDeposit = func(pubkey []byte) (isQueued bool) {
		if s.cfg.Queued != nil {
			_, isQueued = s.cfg.Queued(pubkey)
		}
		return isQueued
	}
	refreshing.Wait()
	return r
}

// warnings reports the lookups that failed. They stop no plan, because keys take days to build,
// and the registration contract may not exist yet. Sending a request checks the chain again.
func (r planReading) warnings(c *httpserver.Call) (warnings []string) {
	if r.requestsErr != nil {
		warnings = append(warnings, "the plan may miss requests that were sent outside this cluster, because the "+
			"chain's requests could not be read"+causeForCaller(c, r.requestsErr))
	}
	if r.queuesErr != nil {
		warnings = append(warnings, "the plan ignores pending top-ups and consolidations, because the beacon "+
			"chain's queues could not be read"+causeForCaller(c, r.queuesErr))
	}
	return warnings
}

// causeForCaller hides an error from a caller with limits, because it can name the cluster's hosts.
func causeForCaller(c *httpserver.Call, err error) string {
	if c.Caller.Limited() {
		return ""
	}
	return " (" + strings.ReplaceAll(err.Error(), "\n", "; ") + ")"
}

// checkConsolidations fails unless all that the plan's open consolidations depend on is known.
func (s *Service) checkConsolidations(
	c *httpserver.Call, body wire.PQPlanRequest, plan pqplan.Plan, queuesErr error,
) error {
	if len(plan.Targets) == 0 {
		return nil
	}
	if queuesErr != nil {
		return problem.New(problem.BeaconUnavailable, "cannot plan consolidations without the beacon chain's queues "+
			"of deposits and consolidations%s", causeForCaller(c, queuesErr))
	}
	ctx, cancel := context.WithTimeout(c.Context(), planLookupTimeout)
	defer cancel()
	if body.Consolidate && !body.AllowContracts {
		if err := s.refuseContracts(ctx, c, plan.Targets); err != nil {
			return err
		}
	}
	return s.checkPlannedTargets(ctx, c, plan.Targets)
}

func (s *Service) refuseContracts(ctx context.Context, c *httpserver.Call, targets []*pqplan.Validator) error {
	const maxNamed = 5
	const advice = "plan without --consolidate, or add --allow-contracts if you know that each withdrawal " +
		"address can send a consolidation"
	owners := make([]common.Address, len(targets))
	for i, v := range targets {
		owners[i] = v.Owner
	}
	slices.SortFunc(owners, common.Address.Cmp)
	contracts, err := s.cfg.Stakes.Contracts(ctx, slices.Compact(owners))
	if err == nil && len(contracts) == 0 {
		return nil
	}
	var refusal *problem.Problem
	if err != nil {
		refusal = problem.New(problem.WrongState, "cannot check whether a withdrawal address is a contract%s: %s",
			causeForCaller(c, err), advice)
	} else {
		var names []string
		for _, address := range contracts[:min(len(contracts), maxNamed)] {
			names = append(names, address.Hex())
		}
		refusal = problem.New(problem.WrongState, "%s (%s), and some contracts, such as Lido's, cannot send a "+
			"consolidation, so Izar would exit their validators: %s",
			format.Count(len(contracts), "withdrawal address is a contract", "withdrawal addresses are contracts"),
			strings.Join(names, ", "), advice)
	}
	refusal.Field = "allowContracts"
	return refusal
}

// checkPlannedTargets asks the beacon node, because a stale target would cost days of building.
func (s *Service) checkPlannedTargets(ctx context.Context, c *httpserver.Call, targets []*pqplan.Validator) error {
	pubkeys := make([]validator.PublicKey, len(targets))
	for i, v := range targets {
		pubkeys[i] = v.Pubkey
	}
	var found map[validator.PublicKey]*beacon.Validator
	var err error
	if s.cfg.Lookup != nil {
		found, err = s.cfg.Lookup(ctx, pubkeys, beacon.SkipQueue)
	} else {
		found, err = s.cfg.Beacon.Validators(ctx, pubkeys)
	}
	if err != nil {
		return problem.New(problem.BeaconUnavailable, "cannot check that the plan's targets are active%s",
			causeForCaller(c, err))
	}
	for _, v := range targets {
		now := cmp.Or(found[v.Pubkey], &beacon.Validator{Status: "unknown"})
		if now.Status != pqplan.StatusActive {
			return problem.New(problem.WrongState, "validator %d would be a target, but its status has become %s: "+
				"plan again in an epoch, when the cluster has recorded that", v.Index, now.Status)
		}
	}
	return nil
}
