package pq

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/sleep"
)

const transactionPoll = time.Second

// awaitTransactions returns once each of the plan's transactions has an outcome. It marks the
// validator of a failed one as refused.
func (r *registerRun) awaitTransactions() error {
	ctx, cancel := r.Limit(r.cmd.Context())
	defer cancel()
	defer r.meter.Close()
	var open []*wire.PQRequestResult
	for i, q := range r.report.Requests {
		if q.StakeChange != "" {
			open = append(open, &r.report.Requests[i])
		}
	}
	for i, q := range open {
		r.meter.Show("transactions finalized", i, len(open))
		change, err := r.awaitTransaction(ctx, q.StakeChange)
		if err != nil {
			return fmt.Errorf("%w: %w; the cluster goes on sending: see keysteward pq list",
				client.ErrOutcomeUnknown, err)
		}
		q.Outcome = wire.PQOutcomeOnChain
		if change.State != wire.StakeChangeStateFinal {
			q.Outcome, q.Reason = wire.PQOutcomeRefused, change.Reason+"; repeat the command to send it again"
		}
	}
	return nil
}

func (r *registerRun) awaitTransaction(ctx context.Context, id string) (wire.StakeChange, error) {
	for shown := ""; ; {
		change, err := r.client.StakeChange(ctx, id)
		isOpen := change.State == wire.StakeChangeStatePlanned || change.State == wire.StakeChangeStatePending
		if err != nil || !isOpen {
			return change, err
		}
		if change.Reason != shown && change.Reason != "" {
			r.meter.Say("waiting: " + change.Reason)
		}
		shown = change.Reason
		err = sleep.For(ctx, transactionPoll)
		if err != nil {
			return change, fmt.Errorf("%s is still %s: %w", id, change.State, err)
		}
	}
}
