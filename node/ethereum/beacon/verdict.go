package beacon

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Request is a withdrawal, exit or consolidation whose transaction is finalized.
type Request struct {
	*fsmpb.StakeChange

	// Included is the time of the transaction's block.
	Included time.Time
	// Passed is a block time by which the request had reached the beacon chain. A request first
	// waits in the queue of a system contract on the execution layer. Passed is zero while the
	// request may still be in that queue.
	Passed time.Time
}

// Verdict is what the beacon chain did with a request.
type Verdict struct {
	Kind   fsmpb.Verdict
	Reason string
}

func verdict(kind fsmpb.Verdict, format string, args ...any) Verdict {
	return Verdict{kind, fmt.Sprintf(format, args...)}
}

const (
	accepted = fsmpb.Verdict_VERDICT_ACCEPTED
	ignored  = fsmpb.Verdict_VERDICT_IGNORED
	unknown  = fsmpb.Verdict_VERDICT_UNKNOWN
)

// Judge determines what the beacon chain did with a request. The chain does not record rejected
// requests, so Judge looks for the request's effect in the head state. If there is no effect, Judge
// draws a conclusion only once the beacon chain has processed the request.
func (e *Exits) Judge(ctx context.Context, r Request) (Verdict, error) {
	return beaconapi.AskSynced(ctx, e.nodes, func(c *beaconapi.Client, head uint64) (Verdict, error) {
		clock, err := c.Clock(ctx)
		if err != nil {
			return Verdict{}, err
		}
		found, err := e.effectOf(ctx, c, r, clock, head)
		if found.Kind != accepted && (r.Passed.IsZero() || head < clock.SlotAt(r.Passed)) {
			return Verdict{Kind: fsmpb.Verdict_VERDICT_AWAITED}, err
		}
		if found.Kind == ignored {
			found.Reason = "the beacon chain ignored the request: " + found.Reason
		}
		return found, err
	})
}

func (e *Exits) effectOf(
	ctx context.Context, c *beaconapi.Client, r Request, clock beaconapi.Clock, head uint64,
) (Verdict, error) {
	op := r.GetOperation()
	v, err := e.readValidator(ctx, c, validator.PublicKey(op.GetPubkey()))
	if err != nil || v == nil {
		return verdict(ignored, "it has no such validator"), err
	}
	// The chain may have advanced between reading head and reading the validator. Allow for up to
	// readSlots slots.
	const readSlots = 2
	epoch := (head + readSlots) / clock.PerEpoch
	switch {
	case op.GetKind() == fsmpb.StakeOperation_KIND_WITHDRAWAL:
		return effectOfWithdrawal(ctx, c, r, v, epoch-min(epoch, clock.SlotAt(r.Included)/clock.PerEpoch), epoch)
	case slices.Equal(op.GetPubkey(), op.GetTarget()) && v.WithdrawalCredentials.Compounding():
		return verdict(accepted, "the validator is compounding"), nil
	case slices.Equal(op.GetPubkey(), op.GetTarget()):
		return verdict(ignored, "the validator is not compounding"), nil
	case v.ExitEpoch == NotScheduled:
		return verdict(ignored, "the validator is %s and does not exit: keep it running", v.Status), nil
	case op.GetKind() == fsmpb.StakeOperation_KIND_EXIT:
		return verdict(accepted, "the validator exits in epoch %d", v.ExitEpoch), nil
	}
	return e.effectOfConsolidation(ctx, c, r, v, epoch)
}

// effectOfWithdrawal evaluates a partial withdrawal. age is the number of epochs since its
// transaction was included.
func effectOfWithdrawal(
	ctx context.Context, c *beaconapi.Client, r Request, v *Validator, age, epoch uint64,
) (Verdict, error) {
	rules, err := readRules(ctx, c)
	if err == nil {
		err = addPending(ctx, c, map[uint64]*Validator{v.Index: v})
	}
	switch earlier := r.GetEarlier(); {
	case err != nil:
		return Verdict{}, err
	case v.LastPendingEpoch > earlier.GetLastEpoch() || v.PendingGwei > earlier.GetGwei():
		return verdict(accepted, "%d gwei wait to be withdrawn, the last from epoch %d",
			v.PendingGwei, v.LastPendingEpoch), nil
	case age >= rules.ExitDelay+rules.WithdrawalDelay, v.PendingGwei > 0 && v.PendingGwei < earlier.GetGwei():
		return verdict(unknown, "it may have been paid before epoch %d: check the withdrawal address", epoch), nil
	}
	return verdict(ignored, "nothing more waits to be withdrawn; the validator is %s with %d gwei",
		v.Status, v.BalanceGwei), nil
}

// effectOfConsolidation evaluates a consolidation whose source validator has an exit epoch.
func (e *Exits) effectOfConsolidation(
	ctx context.Context, c *beaconapi.Client, r Request, source *Validator, epoch uint64,
) (Verdict, error) {
	target, err := e.readValidator(ctx, c, validator.PublicKey(r.GetOperation().GetTarget()))
	if err != nil || target == nil {
		return verdict(ignored, "it has no such target"), err
	}
	queued := false
	_, err = beaconapi.ReadList(ctx, c, pathConsolidations, func(p pendingConsolidation) error {
		isRequested := uint64(p.Source) == source.Index && uint64(p.Target) == target.Index
		queued = queued || isRequested
		return nil
	})
	switch {
	case queued:
		return verdict(accepted, "the validator exits in epoch %d, and its stake moves from epoch %d", source.ExitEpoch,
			source.WithdrawableEpoch), err
	case epoch >= source.WithdrawableEpoch:
		return verdict(unknown,
			"the validator has exited, and its stake may have moved: check the target's balance"), err
	}
	return verdict(ignored, "the validator exits for another reason, and its stake does not move to the target"), err
}
