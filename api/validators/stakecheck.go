package validators

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var stakeKinds = map[wire.StakeOperationKind]fsmpb.StakeOperation_Kind{
	wire.StakeOperationKindTopUp:         fsmpb.StakeOperation_KIND_TOP_UP,
	wire.StakeOperationKindWithdrawal:    fsmpb.StakeOperation_KIND_WITHDRAWAL,
	wire.StakeOperationKindExit:          fsmpb.StakeOperation_KIND_EXIT,
	wire.StakeOperationKindConsolidation: fsmpb.StakeOperation_KIND_CONSOLIDATION,
}

// previewStake answers with the consequences of a stake operation, and with the transaction that a
// wallet would send for it.
func (s *Service) previewStake(c *httpserver.Call, body wire.StakeOperation) (httpserver.Answer, error) {
	op, err := parseOperation(body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	v, warnings, err := s.checkStake(c, op, withWarnings, s.lookUpValidator)
	if err != nil {
		return httpserver.Answer{}, stakeProblem(err)
	}
	call, err := s.cfg.Stakes.Call(c.Context(), op, v)
	if err != nil {
		return httpserver.Answer{}, callProblem(err)
	}
	if fsm.EndsValidator(op) {
		warnings = append(warnings, s.keepRunningWarning(c))
	}
	return httpserver.OK(s.previewOf(op, v, call, warnings)), nil
}

func callProblem(err error) error {
	refusal := problem.New(problem.WrongState, "%v", err)
	if errors.Is(err, stake.ErrFeeTooHigh) {
		refusal.Field = "requestFeeWei"
	}
	return refusal
}

func (s *Service) previewOf(
	op *fsmpb.StakeOperation, v stake.Validator, call stake.Call, warnings []string,
) wire.StakePreview {
	p := wire.StakePreview{
		RequestFeeWei:         call.FeeWei,
		WithdrawalCredentials: v.Credentials.String(), Warnings: warnings, ByCluster: s.cfg.Stakes.CanSend(op, v),
		Transaction: wire.WalletTransaction{
			ChainID: fmt.Sprintf("%#x", s.cfg.Stakes.Network.ChainID),
			To:      call.To.Hex(),
			Value:   fmt.Sprintf("%#x", call.Wei),
			Data:    httpserver.Hex(call.Input),
			Gas:     fmt.Sprintf("%#x", stake.GasLimit),
		},
	}
	if v.Status != "" {
		p.BalanceGwei = httpserver.Int(v.BalanceGwei)
		p.Status = v.Status
	}
	if op.GetKind() != fsmpb.StakeOperation_KIND_TOP_UP {
		p.Transaction.From = v.Owner().Hex()
	}
	return p
}

// keepRunningWarning says until when a validator can have duties if it exits now.
func (s *Service) keepRunningWarning(c *httpserver.Call) string {
	const warning = "keep the validator running until its key is retired: it can have sync committee duties "
	if c.Node().View().IsAfterIzar() {
		return "keep the validator running until its key is retired: it has duties until its exit epoch"
	}
	if s.cfg.Beacon != nil && s.cfg.Chain != nil {
		if rules, err := s.cfg.Beacon.Rules(c.Context()); err == nil {
			end := rules.SyncDutyEnd(s.cfg.Chain.epochAt(time.Now()) + rules.ExitDelay)
			return warning + "after its exit, until " +
				s.cfg.Chain.startOf(end).Format(time.RFC3339) + ", or later if the exit is delayed"
		}
	}
	return warning + "for up to 512 epochs after its exit (55 hours on public networks)"
}

func parseOperation(body wire.StakeOperation) (op *fsmpb.StakeOperation, err error) {
	needsAmount := body.Kind == wire.StakeOperationKindTopUp || body.Kind == wire.StakeOperationKindWithdrawal
	switch {
	case stakeKinds[body.Kind] == fsmpb.StakeOperation_KIND_UNSPECIFIED:
		return nil, problem.BadField("kind", "must be top-up, withdrawal, exit or consolidation")
	case body.AmountGwei < 0 || needsAmount != (body.AmountGwei > 0):
		return nil, problem.BadField("amountGwei",
			"%d: the amount must be positive for a top-up or withdrawal, and omitted for other kinds", body.AmountGwei)
	case (body.Kind == wire.StakeOperationKindConsolidation) != (body.Target != ""):
		return nil, problem.BadField("target", "required for a consolidation, and not allowed for other kinds")
	}
	op = &fsmpb.StakeOperation{Kind: stakeKinds[body.Kind], AmountGwei: uint64(body.AmountGwei)}
	op.Pubkey, err = pubkeyField("pubkey", body.Pubkey)
	if err == nil && body.Target != "" {
		op.Target, err = pubkeyField("target", body.Target)
	}
	return op, err
}

// These values say whether the caller of checkStake shows the warnings. One warning requires
// reading the beacon chain's long queue of deposits, which is skipped otherwise.
const (
	withWarnings    = true
	withoutWarnings = false
)

// validatorLookup is [Service.lookUpValidator], or a function that answers from an earlier call.
type validatorLookup func(
	*httpserver.Call, beacon.QueueUse, ...validator.PublicKey,
) (map[validator.PublicKey]*beacon.Validator, error)

// checkStake checks that an operation is possible, and returns its validator and any warnings. From
// the Izar fork on, it adds the validators' new keys to the operation.
func (s *Service) checkStake(
	c *httpserver.Call, op *fsmpb.StakeOperation, warns bool, lookUp validatorLookup,
) (v stake.Validator, warnings []string, err error) {
	if s.cfg.Stakes == nil {
		return v, nil, problem.New(problem.WrongState,
			"the servers have no execution client: start them with --execution-rpc")
	}
	view := c.Node().View()
	if op.GetKind() == fsmpb.StakeOperation_KIND_TOP_UP && view.IsAfterIzar() {
		return v, nil, fmt.Errorf("%w: %s", stake.ErrImpossible, validator.IzarEnd)
	}
	roles := stake.Roles(op)
	pubkeys := [][]byte{op.GetPubkey(), op.GetTarget()}
	sides := make([]stake.Validator, len(roles))
	facts := make([]conditions.Facts, len(roles))
	for i, role := range roles {
		sides[i], err = s.stakeOf(c, view, pubkeys[i], role, lookUp)
		if err != nil {
			return v, nil, err
		}
		facts[i] = sides[i].Facts()
		facts[i].View = view
		facts[i].Key = view.Key(pubkeys[i])
	}
	receiver := len(sides) - 1
	op.IzarKey = sides[0].IzarKey
	if receiver > 0 {
		op.IzarTarget = sides[receiver].IzarKey
	}
	ownerWarning, err := s.cfg.Stakes.CheckReceiver(view, op, sides[receiver].Credentials)
	if err != nil {
		return v, nil, err
	}
	if warns && slices.ContainsFunc(roles, conditions.Operation.NeedsIncoming) {
		s.addIncoming(c, facts)
		sides[receiver].IncomingGwei = facts[receiver].IncomingGwei
	}
	warnings, err = stake.Check(op, sides[0], sides[receiver])
	if err != nil {
		return v, nil, err
	}
	if ownerWarning != "" {
		warnings = append(warnings, ownerWarning)
	}
	for i, role := range roles {
		for _, found := range conditions.Check(role, facts[i]) {
			if found.Decision != conditions.Warn {
				return v, nil, fmt.Errorf("%w: key %s: %s", stake.ErrImpossible, sides[i].PublicKey, found.Text)
			}
			warnings = append(warnings, consolidationSides[role]+found.Text)
		}
	}
	return sides[0], warnings, s.checkQueues(c, op)
}

var consolidationSides = map[conditions.Operation]string{conditions.Source: "source: ", conditions.Target: "target: "}

func (s *Service) checkQueues(c *httpserver.Call, op *fsmpb.StakeOperation) error {
	if s.cfg.QueueObstacle == nil {
		return nil
	}
	obstacle, err := s.cfg.QueueObstacle(c.Context(), op)
	if err != nil {
		return beaconProblem(err)
	}
	if obstacle != "" {
		return fmt.Errorf("%w: %s", stake.ErrImpossible, obstacle)
	}
	return nil
}

// stakeOf returns the validator of a key with its current data from the beacon chain. If there is
// no beacon node, or the chain does not know the key yet, it uses the cluster's records.
func (s *Service) stakeOf(
	c *httpserver.Call, view *fsm.View, key []byte, role conditions.Operation, lookUp validatorLookup,
) (stake.Validator, error) {
	pubkey := validator.PublicKey(key)
	if view.Key(key) == nil {
		return stake.Validator{}, problem.New(problem.NotFound, "key %s does not exist", pubkey)
	}
	if s.cfg.Beacon == nil {
		return s.cfg.Stakes.Recorded(view, pubkey)
	}
	use := beacon.SkipQueue
	if role.NeedsWithdrawals() {
		// The contract keeps the fee even if the chain ignores the request. So the queue of partial
		// withdrawals must be checked, even if reading it is slow.
		use = beacon.RequireQueue
	}
	all, err := lookUp(c, use, pubkey)
	if err != nil {
		return stake.Validator{}, beaconProblem(err)
	}
	found := all[pubkey]
	if found == nil {
		v, err := s.cfg.Stakes.Recorded(view, pubkey)
		v.Status = stake.StatusQueued
		return v, err
	}
	rules, err := s.cfg.Beacon.Rules(c.Context())
	if err != nil {
		return stake.Validator{}, beaconProblem(err)
	}
	v := stakeOnChain(view, pubkey, found)
	v.Recent = s.cfg.Chain != nil && found.ActivationEpoch+rules.MinActiveEpochs > s.cfg.Chain.epochAt(time.Now())
	return v, nil
}

func (s *Service) lookUpValidator(
	c *httpserver.Call, use beacon.QueueUse, pubkeys ...validator.PublicKey,
) (map[validator.PublicKey]*beacon.Validator, error) {
	return s.lookUpWithin(c.Context(), use, pubkeys...)
}

// lookUpWithin is lookUpValidator for a lookup that must end before the request does.
func (s *Service) lookUpWithin(
	ctx context.Context, use beacon.QueueUse, pubkeys ...validator.PublicKey,
) (map[validator.PublicKey]*beacon.Validator, error) {
	if s.cfg.Lookup == nil {
		return s.cfg.Beacon.Validators(ctx, pubkeys)
	}
	return s.cfg.Lookup(ctx, pubkeys, use)
}

func stakeOnChain(view *fsm.View, pubkey validator.PublicKey, v *beacon.Validator) stake.Validator {
	fork := cmp.Or(v.Izar, &beaconapi.IzarRecord{})
	return stake.Validator{
		IzarKey: fork.Key, MaxGwei: fork.MaxEffectiveGwei,
		PublicKey: pubkey, Credentials: v.WithdrawalCredentials, BalanceGwei: v.BalanceGwei, Status: v.Status,
		Low:         v.EffectiveGwei > 0 && v.EffectiveGwei < validator.ActivationGwei,
		PendingGwei: v.PendingGwei, LastPendingEpoch: v.LastPendingEpoch, PendingUnknown: v.PendingUnknown,
		Open: view.OpenStakeChangeOf(pubkey[:]),
	}
}

func stakeProblem(err error) error {
	if errors.Is(err, stake.ErrImpossible) {
		return problem.New(problem.WrongState, "%v", err)
	}
	return err
}
