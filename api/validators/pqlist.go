package validators

import (
	"cmp"
	"context"
	"net/http"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/pqview"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

func (s *Service) listPQValidators(c *httpserver.Call) (httpserver.Answer, error) {
	matches, err := pqStatusFilter(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	from, err := queryCursor(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	if err != nil {
		return httpserver.Answer{}, err
	}
	onlyPool := c.Query.Get("pool")
	selects := func(pool string) bool { return (onlyPool == "" || onlyPool == pool) && c.Caller.HasPool(pool) }
	page := wire.PQValidatorPage{Forks: s.pqForks()}
	if at := c.View.PQChain().GetStateWallMs(); at > 0 {
		page.StateReadAt = httpserver.Time(at)
	}
	var summary *pq.Summary
	if from == nil {
		summary = s.pqCounts.Exact(c.View)
		page.Pools = pqview.Pools(c.View, summary, selects)
	} else {
		summary = s.pqCounts.Recent(c.View)
	}
	judge := summary.Judge(c.View)
	var status pq.Status
	isListed := func(k *fsmpb.Key) bool {
		if !selects(c.View.PoolOf(k)) {
			return false
		}
		status = judge.StatusOf(k)
		return matches(status)
	}
	show := func(k *fsmpb.Key) wire.PQValidator { return pqValidatorOf(c.View, k, status) }
	page.Validators, page.NextCursor = paginate(c.View.Keys(from), limit, (*fsmpb.Key).GetPubkey, isListed, show)
	return httpserver.OK(page), nil
}

func pqStatusFilter(c *httpserver.Call) (func(pq.Status) bool, error) {
	state := c.Query.Get("state")
	if c.Query.Has("state") && !wire.PQState(state).Valid() {
		return nil, problem.BadField("state", "invalid state %s", problem.Quote(state))
	}
	onlyMissing, err := c.Flag("missing")
	return func(s pq.Status) bool {
		return s.State != "" && (state == "" || state == string(s.State)) && (!onlyMissing || s.IsMissing())
	}, err
}

func (s *Service) pqForks() wire.PQForks {
	if s.cfg.PQForks == nil {
		return wire.PQForks{}
	}
	return s.cfg.PQForks()
}

// pqStatusOfKey returns nothing to a caller who lacks the whole pool, because a status can name
// other validators of that pool.
func (s *Service) pqStatusOfKey(c *httpserver.Call, k *fsmpb.Key) wire.PQValidator {
	if !c.Caller.HasPool(c.View.PoolOf(k)) || !pqview.Applies(c.View, s.pqForks()) {
		return wire.PQValidator{}
	}
	status := pq.StatusOf(c.View, k)
	if status.State == "" {
		return wire.PQValidator{}
	}
	return pqValidatorOf(c.View, k, status)
}

func pqValidatorOf(view *fsm.View, k *fsmpb.Key, s pq.Status) wire.PQValidator {
	v := wire.PQValidator{
		Pubkey: httpserver.Hex(k.GetPubkey()), Pool: view.PoolOf(k), State: wire.PQState(s.State), Ready: s.IsReady(),
		SweepThreshold: int64(s.Request.GetSweepThreshold()),
	}
	if k.GetValidatorStatus() != "" {
		v.ValidatorIndex = new(httpserver.Int(k.GetValidatorIndex()))
	}
	switch {
	case len(s.Request.GetTarget()) > 0:
		v.Target = httpserver.Hex(s.Request.GetTarget())
	case s.Request != nil:
		v.PublicKey = httpserver.Hex(s.Request.GetPublicKey())
	case s.State == pq.Built:
		v.PublicKey = httpserver.Hex(view.PQKeyOf(k.GetPubkey()).GetTrees().GetPublicKey())
	}
	if s.Problem != nil {
		v.Problem = wire.PQProblem{Code: s.Problem.Code, Text: s.ProblemText(), Action: s.Problem.Action}
	}
	return v
}

func (s *Service) refreshPQRequests(c *httpserver.Call) (httpserver.Answer, error) {
	if s.cfg.PQ.Chain == nil {
		return httpserver.Answer{}, problem.New(problem.NoBeaconNode,
			"the servers cannot read the chain: start them with --beacon-api or --execution-rpc")
	}
	ctx, cancel := context.WithTimeout(c.Context(), httpserver.MaxWait)
	defer cancel()
	if err := s.cfg.PQ.Chain.Refresh(ctx); err != nil {
		kind := problem.WrongState
		if ctx.Err() != nil {
			kind = problem.BeaconUnavailable // The reading continues, so the client asks again.
		}
		// If the cause is a change of the leader, that answer makes the client turn to the new one.
		return httpserver.Answer{}, cmp.Or[error](c.Barrier(),
			problem.New(kind, "read the requests from the chain: %v", err))
	}
	return httpserver.Answer{Status: http.StatusNoContent}, nil
}
