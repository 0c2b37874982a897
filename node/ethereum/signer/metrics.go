package signer

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

type metrics struct {
	duration *prometheus.HistogramVec
	refused  *prometheus.CounterVec
	byPod    *prometheus.CounterVec

	batchSize  prometheus.Histogram
	blockWaits prometheus.Counter
}

func newMetrics() *metrics {
	return &metrics{
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "keysteward_signature_duration_seconds", Help: "Time to answer a signing request, by message type.",
			Buckets: []float64{.001, .0025, .005, .01, .02, .05, .1, .25, .5, 1, 2.5},
		}, []string{"type"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_signatures_refused_total", Help: "Signing requests without a signature, by reason.",
		}, []string{"reason"}),
		byPod: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_pod_signatures_refused_total",
			Help: "Signing requests without a signature, by pod and reason; " +
				"a pod is reported until 15 minutes after its last refusal.",
		}, []string{"pod_namespace", "pod_name", "reason"}),
		blockWaits: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "keysteward_block_waits_total",
			Help: "Block signing requests that were delayed in favor of another pod, " +
				"because the requesting pod's last block was lost.",
		}),
		batchSize: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "keysteward_signature_batch_size",
			Help:    "Number of attestations per command that this node submitted for approval.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 11),
		}),
	}
}

func (m *metrics) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	// Create these series with the value 0, because Prometheus sees no increase in a counter that
	// first appears with the value 1.
	for _, reason := range []fsm.Code{fsm.Slashable, fsm.NotHolder, WrongRecipient, Unconfirmed, SupersededFork} {
		m.refused.WithLabelValues(string(reason))
	}
	err := errors.Join(r.Register(m.duration), r.Register(m.refused), r.Register(m.byPod),
		r.Register(m.batchSize), r.Register(m.blockWaits))
	if err != nil {
		return fmt.Errorf("register signer metrics: %w", err)
	}
	return nil
}

// ReasonOf returns the value of [Failure.Reason] for an error of [Signer.Sign].
func ReasonOf(err error) string {
	refusal := (*fsm.Refusal)(nil)
	switch {
	case errors.As(err, &refusal) && refusal.Code == TooManyDecisions:
		return string(TooManyDecisions)
	case errors.Is(err, ErrUnavailable):
		return string(signerreason.Unavailable)
	case errors.Is(err, ErrUnknownKey):
		return string(signerreason.UnknownKey)
	case refusal != nil:
		return string(refusal.Code)
	}
	return string(signerreason.Invalid)
}
