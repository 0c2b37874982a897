package deposits

import (
	"math"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// disabledReason returns a reason to wait if deposits are disabled and keys are requested.
func (it *depositIteration) disabledReason(view *fsm.View) *waiting.Reason {
	if !it.cfg.Off || !hasRequests(view) {
		return nil
	}
	return waiting.For(waiting.DepositsOff,
		"deposits are disabled on the leader (--deposits off): "+
			"planned deposits wait, and requests are filled only with free keys")
}

// depositsLeftToday returns how many more deposits the daily limit allows now. limitReached is the
// reason to report once these are used up. The times of earlier deposits are in the replicated
// state, so the limit survives restarts and leader changes.
func (it *depositIteration) depositsLeftToday(view *fsm.View) (left int, limitReached *waiting.Reason) {
	limit := it.cfg.MaxPerDay
	if limit == 0 {
		return math.MaxInt, nil
	}
	var times []uint64
	for d := range view.SignedToday() {
		count := it.toDepositCount(it.amountOf(view.Key(d.GetPubkey())))
		times = append(times, slices.Repeat([]uint64{d.GetSignedAtMs()}, count)...)
	}
	for s := range view.TopUpsToday() {
		count := it.toDepositCount(s.GetOperation().GetAmountGwei())
		times = append(times, slices.Repeat([]uint64{s.GetPlannedAtMs()}, count)...)
	}
	slices.Sort(times)
	// The limit applies to a sliding window of one day. Find the deposit that must leave the window
	// for the count to fall below the limit. The next deposit is possible one day after that one.
	now := view.Meta().GetClusterTimeMs()
	first := now
	if len(times) > 0 {
		first = times[max(0, len(times)-limit)]
	}
	at := it.cfg.Now().Add(time.Duration(first+fsm.DayMS-now) * time.Millisecond) //nolint:gosec // at most a day
	return max(0, limit-len(times)), waiting.For(waiting.DailyLimit,
		"--max-deposits-per-day %d is reached: "+
			"the next deposit is possible at about %s, if the cluster runs until then",
		limit, at.Add(time.Minute-1).UTC().Truncate(time.Minute).Format("2006-01-02 15:04 UTC"))
}

// toDepositCount converts an amount into a number of deposits of --amount-gwei each, rounded up.
func (it *depositIteration) toDepositCount(gwei uint64) int {
	return int((gwei + it.cfg.AmountGwei - 1) / it.cfg.AmountGwei) //nolint:gosec // at most 2,048
}
