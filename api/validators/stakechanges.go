package validators

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var stakeChangeID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// pqChangeID matches the IDs that the state machine gives to post-quantum requests.
var pqChangeID = regexp.MustCompile(`^pq-[0-9]{12,}$`)

// changeStake plans a top-up, withdrawal or consolidation, which the deposit controller then signs.
func (s *Service) changeStake(c *httpserver.Call, body wire.StakeOperation) (httpserver.Answer, error) {
	id := c.Param("id")
	if !stakeChangeID.MatchString(id) {
		return httpserver.Answer{}, problem.BadField("id",
			"expected 1 to 100 letters, digits, dots, hyphens and underscores, starting with a letter or digit")
	}
	if pqChangeID.MatchString(id) {
		return httpserver.Answer{}, problem.BadField("id",
			"%s is reserved for post-quantum requests: choose another", id)
	}
	op, err := parseOperation(body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	// Answer a repeated request with the stored change. Do not check it again, because the first
	// request may already have changed the validator.
	old := c.Node().View().StakeChange(id)
	if !fsm.CanPlanAgain(old) && operationOf(old.GetOperation()) == operationOf(op) {
		return httpserver.OK(stakeChangeOf(old)), nil
	}
	v, _, err := s.checkStake(c, op, withoutWarnings, s.lookUpValidator)
	if err != nil {
		return httpserver.Answer{}, stakeProblem(err)
	}
	planner := s.cfg.Stakes
	if !planner.CanSend(op, v) {
		return httpserver.Answer{}, problem.New(problem.WrongState, "this request must come from the withdrawal "+
			"address %s, not from the funding account %s: "+
			"get the transaction for that address's wallet from /v1/stake-preview",
			v.Owner(), planner.Account)
	}
	if err := s.checkTopUp(c.Node().View(), op); err != nil {
		return httpserver.Answer{}, err
	}
	plan := &fsmpb.PlanStakeChange{
		Id:          id,
		Operation:   op,
		ChainId:     planner.Network.ChainID,
		Account:     planner.Account[:],
		Credentials: v.Credentials[:],
	}
	limit := c.Node().View().ExitLimitFor(s.cfg.ExitLimit, c.Caller.Proto())
	if fsm.EndsValidator(op) {
		plan.MaxExitsPerDay = limit.Most
	}
	if v.PendingGwei > 0 {
		plan.Earlier = &fsmpb.PendingWithdrawals{Gwei: v.PendingGwei, LastEpoch: v.LastPendingEpoch}
	}
	if _, err := c.Propose(fsmpb.NewCommand(plan)); err != nil {
		s.cfg.RefusedExits.NoteLimit(err, limit, validator.PublicKey(op.GetPubkey()))
		return httpserver.Answer{}, err
	}
	return httpserver.OK(stakeChangeOf(c.Node().View().StakeChange(id))), nil
}

func getStakeChange(c *httpserver.Call) (httpserver.Answer, error) {
	change := c.View.StakeChange(c.Param("id"))
	if change == nil || !(visibleState{c}).seesChange(change) {
		return httpserver.Answer{}, problem.New(problem.NotFound, "stake change %s does not exist",
			problem.Quote(c.Param("id")))
	}
	return httpserver.OK(visibleState{c}.stakeChange(change)), nil
}

func listStakeChanges(c *httpserver.Call) (httpserver.Answer, error) {
	limit, err := c.Limit()
	if err != nil {
		return httpserver.Answer{}, err
	}
	list := wire.StakeChangePage{Changes: []wire.StakeChange{}}
	for change := range filter(c.View.StakeChanges(c.Query.Get("cursor")), visibleState{c}.seesChange) {
		if len(list.Changes) == limit {
			list.NextCursor = change.GetId()
			break
		}
		list.Changes = append(list.Changes, visibleState{c}.stakeChange(change))
	}
	return httpserver.OK(list), nil
}

func (r visibleState) seesChange(s *fsmpb.StakeChange) bool {
	return r.seesAll() || r.key(s.GetOperation().GetPubkey()) != nil
}

// stakeChange adds why a planned post-quantum request waits, which can last for days.
func (r visibleState) stakeChange(s *fsmpb.StakeChange) wire.StakeChange {
	w := stakeChangeOf(s)
	if fsm.IsPQChange(s) && s.GetState() == fsmpb.StakeChange_STATE_PLANNED {
		w.Reason = depositwait.OfPQRequests(r.View, &r.Caller)
	}
	return w
}

func stakeChangeOf(s *fsmpb.StakeChange) wire.StakeChange {
	w := wire.StakeChange{
		ID:          s.GetId(),
		Operation:   operationOf(s.GetOperation()),
		Reason:      s.GetReason(),
		State:       wire.StakeChangeState(strings.ToLower(strings.TrimPrefix(s.GetState().String(), "STATE_"))),
		ChainID:     httpserver.Int(s.GetChainId()),
		Account:     httpserver.Hex(s.GetAccount()),
		PlannedAt:   httpserver.Time(s.GetPlannedWallMs()),
		Attempts:    attemptsOf(s.GetAttempts()),
		TxHash:      httpserver.Hex(s.GetTxHash()),
		BlockNumber: httpserver.Int(s.GetBlockNumber()),
	}
	if s.GetVerdict() != fsmpb.Verdict_VERDICT_UNSPECIFIED {
		w.BeaconChain = strings.ToLower(strings.TrimPrefix(s.GetVerdict().String(), "VERDICT_"))
	}
	if n := len(w.Attempts); n > 0 {
		w.TxHash = cmp.Or(w.TxHash, w.Attempts[n-1].TxHash)
	}
	return w
}

func operationOf(op *fsmpb.StakeOperation) wire.StakeOperation {
	w := wire.StakeOperation{
		Pubkey:     httpserver.Hex(op.GetPubkey()),
		Target:     httpserver.Hex(op.GetTarget()),
		AmountGwei: httpserver.Int(op.GetAmountGwei()),
	}
	if op.GetKind() == fsmpb.StakeOperation_KIND_PQ_REQUEST {
		w.Kind, w.Target = wire.StakeOperationKindPqRequest, httpserver.Hex(op.GetPqRequest().GetTarget())
	}
	for name, kind := range stakeKinds {
		if kind == op.GetKind() {
			w.Kind = name
		}
	}
	return w
}
