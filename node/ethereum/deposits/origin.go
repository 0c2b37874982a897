package deposits

import (
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/tracing"
)

// handledDeposit is a deposit that was just signed or sent, together with its transaction.
type handledDeposit struct {
	pubkey  []byte
	attempt *fsmpb.Attempt
}

// logRequests links the deposits in list to the API requests for keys that caused them. It logs one
// line for each request, and adds a span for each deposit to the request's trace. It knows only the
// requests that this leader has received.
func (it *depositIteration) logRequests(
	ctx context.Context, step string, kind trace.SpanKind, began time.Time, list []handledDeposit,
) {
	type request struct {
		pod      string
		deposits int
	}
	requests := make(map[string]*request)
	order := []string(nil)
	view := it.session.View()
	for _, f := range list {
		pod := view.Key(f.pubkey).GetReservedBy()
		if pod == "" {
			continue
		}
		origin := it.cfg.Origins.Of(tracing.Pod(pod))
		if origin.RequestID == "" {
			continue
		}
		if requests[origin.RequestID] == nil {
			requests[origin.RequestID] = &request{pod: pod}
			order = append(order, origin.RequestID)
		}
		requests[origin.RequestID].deposits++
		_, span := tracing.Continue(origin.Context(ctx), it.cfg.Tracer, step,
			trace.WithTimestamp(began), trace.WithSpanKind(kind))
		if !span.IsRecording() {
			continue
		}
		span.SetAttributes(
			attribute.String("keysteward.request_id", origin.RequestID),
			attribute.String("keysteward.pubkey", fmt.Sprintf("0x%x", f.pubkey)),
			attribute.Int64("keysteward.nonce", int64(f.attempt.GetNonce())), //nolint:gosec // nonces fit
			attribute.String("keysteward.transaction", fmt.Sprintf("0x%x", f.attempt.GetTxHash())),
		)
		span.End()
	}
	for _, id := range order {
		it.log.Info(step+" for request", //nolint:sloglint // the steps are constants
			"request_id", id, "pod", requests[id].pod, "deposits", requests[id].deposits)
	}
}
