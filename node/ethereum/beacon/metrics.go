package beacon

import (
	"fmt"
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics have values on the leader only.
type metrics struct {
	up         *prometheus.GaugeVec
	problem    *prometheus.GaugeVec
	validators *prometheus.GaugeVec
	scans      *prometheus.HistogramVec
	// statusCounts has the number of validators in this scan, by status.
	statusCounts map[string]int
}

func newMetrics(registry prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		up: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "keysteward", Name: "beacon_node_up",
			Help: "1 if the last status check covered every validator.",
		}, nil),
		problem: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "keysteward", Name: "beacon_node_trouble",
			Help: "1 if the last status check did not cover every validator, by code: foreign, syncing, " +
				"optimistic, not-final, refused, cluster, unreachable.",
		}, []string{"code"}),
		validators: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "keysteward", Name: "validators",
			Help: "Validators of the cluster's keys, by beacon chain status at the last status check.",
		}, []string{"status"}),
		scans: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "keysteward", Name: "beacon_sweep_duration_seconds",
			Help: "Time to check the status of all validators.", Buckets: prometheus.ExponentialBuckets(0.01, 4, 9),
		}, []string{"result"}),
		statusCounts: make(map[string]int),
	}
	for _, c := range []prometheus.Collector{m.up, m.problem, m.validators, m.scans} {
		if err := registry.Register(c); err != nil {
			return nil, fmt.Errorf("register beacon metrics: %w", err)
		}
	}
	return m, nil
}

// reset removes the values when the leadership session ends.
func (m *metrics) reset() {
	m.up.Reset()
	m.problem.Reset()
	m.validators.Reset()
	clear(m.statusCounts)
}

// maxStatuses limits the number of values of the label "status", because the beacon node chooses
// these values.
const maxStatuses = 32

func (m *metrics) count(status string) {
	if _, known := m.statusCounts[status]; known || len(m.statusCounts) < maxStatuses {
		m.statusCounts[status]++
	}
}

// recordScan updates the metrics after a scan of all keys. reachedEnd is true if the scan reached
// the last key. Otherwise the next scan continues where this one stopped, so the partial validator
// counts are kept for it.
func (m *metrics) recordScan(err error, took time.Duration, reachedEnd bool) {
	result := "done"
	up := 1.0
	if err != nil {
		result = "incomplete"
		up = 0
	}
	m.up.WithLabelValues().Set(up)
	m.problem.Reset()
	if err != nil {
		m.problem.WithLabelValues(errorCode(err)).Set(1)
	}
	m.scans.WithLabelValues(result).Observe(took.Seconds())
	if !reachedEnd {
		return
	}
	if err == nil {
		m.validators.Reset()
		for status, n := range maps.All(m.statusCounts) {
			m.validators.WithLabelValues(status).Set(float64(n))
		}
	}
	clear(m.statusCounts)
}
