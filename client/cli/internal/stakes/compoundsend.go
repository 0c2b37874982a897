package stakes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// compoundGroup is how many requests are planned between two checks of the fee. The leader
	// signs requests only as fast as blocks include earlier requests, so the next check sees their
	// effect on the fee.
	compoundGroup = 8
	// feePoll is the time between two checks of a fee that is too high. The fee changes once per
	// block.
	feePoll = 4 * time.Second
	// feeGrowth is the number of queued requests by which the contract's fee grows e-fold
	// (EIP-7251).
	feeGrowth  = 17
	weiPerGwei = 1_000_000_000
)

// sendAll returns when every request is signed, or with --wait when every outcome is known.
func (r *compoundRun) sendAll(ctx context.Context) error {
	isSigned := func(s wire.StakeChange) bool { return s.State != wire.StakeChangeStatePlanned }
	earlier := r.withOutcome(outcomeSent)
	if err := r.awaitEach(ctx, earlier, isSigned, ""); err != nil {
		return err
	}
	toSend := r.withOutcome(outcomeSend)
	done := len(earlier)
	for group := range slices.Chunk(toSend, compoundGroup) {
		r.meter.Show("requests sent", done, len(earlier)+len(toSend))
		if err := r.sendGroup(ctx, group); err != nil {
			return err
		}
		if err := r.awaitEach(ctx, group, isSigned, ""); err != nil {
			return err
		}
		done += len(group)
		r.meter.Show("requests sent", done, len(earlier)+len(toSend))
	}
	if !r.wait {
		return nil
	}
	return r.awaitEach(ctx, r.withOutcome(outcomeSent), isSettled, "requests finalized")
}

func (r *compoundRun) sendGroup(ctx context.Context, group []*conversion) error {
	feeChecked := false
	for _, c := range group {
		var err error
		if !feeChecked {
			err = r.awaitFee(ctx, c.Pubkey)
			feeChecked = err == nil
		}
		var change wire.StakeChange
		if err == nil {
			change, err = r.client.ChangeStake(ctx, c.ID, compoundingOperation(c.Pubkey))
		}
		switch reason, refused := refusalOf(err); {
		case refused:
			c.refuse("%s", reason)
		case err != nil:
			return err
		default:
			c.updateOutcome(change)
		}
	}
	return nil
}

// awaitEach polls the changes that were sent until each has failed or satisfies farEnough. A change
// that fails without a transaction ends the run, because its cause, such as a lack of funds, would
// make the other changes fail too.
func (r *compoundRun) awaitEach(
	ctx context.Context, list []*conversion, farEnough func(wire.StakeChange) bool, progress string,
) error {
	for i, c := range list {
		for polls := 0; c.Outcome == outcomeSent && !farEnough(c.change); polls++ {
			if polls > 0 && sleep.For(ctx, stakePoll) != nil {
				return fmt.Errorf("%w: %s is still %s: %w", client.ErrOutcomeUnknown, c.ID, c.change.State, ctx.Err())
			}
			change, err := r.client.StakeChange(ctx, c.ID)
			if err != nil {
				return fmt.Errorf("%w: %s continues: %w", client.ErrOutcomeUnknown, c.ID, err)
			}
			c.updateOutcome(change)
		}
		if wasNeverSigned(c.change) {
			c.refuse("%s", c.change.Reason)
			return fmt.Errorf("%s: %s", c.ID, c.change.Reason)
		}
		if progress != "" {
			r.meter.Show(progress, i+1, len(list))
		}
	}
	return nil
}

// askBelowFeeLimit asks the servers for a preview. Except in a dry run, it waits while they refuse
// because the contract's fee is too high.
func askBelowFeeLimit[Q, A any](
	ctx context.Context, r *compoundRun, preview func(context.Context, Q) (A, error), question Q,
) (A, error) {
	for {
		p, err := preview(ctx, question)
		if !isFeeTooHigh(err) || r.dryRun {
			return p, err
		}
		if err := r.pauseForFee(ctx); err != nil {
			return p, err
		}
	}
}

// awaitFee waits until the contract's fee is within --max-request-fee-gwei.
func (r *compoundRun) awaitFee(ctx context.Context, pubkey string) error {
	for {
		p, err := askBelowFeeLimit(ctx, r, r.client.PreviewStakeChange, compoundingOperation(pubkey))
		if err != nil {
			return err
		}
		if p.RequestFeeWei <= r.maxFeeGwei*weiPerGwei {
			return nil
		}
		if err := r.pauseForFee(ctx); err != nil {
			return err
		}
	}
}

func offeredWei(p wire.StakePreview) int64 {
	wei, _ := strconv.ParseInt(p.Transaction.Value, 0, 64)
	return wei
}

func (r *compoundRun) pauseForFee(ctx context.Context) error {
	state := fmt.Sprintf("the contract's fee is above --%s %d", flagMaxRequestFee, r.maxFeeGwei)
	r.meter.Say("waiting: " + state + "; it falls by 6% with each block without a request")
	if err := sleep.For(ctx, feePoll); err != nil {
		return fmt.Errorf("%s: %w", state, err)
	}
	return nil
}
