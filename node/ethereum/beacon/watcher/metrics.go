package watcher

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// maxMetricPods limits the number of series. Further pods are counted together.
const maxMetricPods = 2000

// dutyMetrics have values on the leader only.
type dutyMetrics struct {
	duties   *prometheus.CounterVec
	payments *prometheus.CounterVec
	epoch    *prometheus.GaugeVec
	// pods is the set of pods for which Prometheus series currently exist.
	pods map[Holder]bool
}

func newDutyMetrics(registry prometheus.Registerer) (*dutyMetrics, error) {
	m := &dutyMetrics{
		duties: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "chain_duties_total",
			Help: "Attestations, proposals and sync committee messages, by their result on the beacon chain.",
		}, []string{"pool", "pod_namespace", "pod_name", "duty", "result"}),
		payments: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "chain_doubtful_payments_total",
			Help: "Blocks that may not have paid their pool's fee recipient, by result: " +
				"elsewhere (paid another address), unknown, no-payload (paid nobody).",
		}, []string{"pool", "result"}),
		epoch: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "keysteward",
			Name:      "chain_duties_epoch",
			Help:      "Last epoch whose duties were read from the beacon chain.",
		}, nil),
	}
	return m, errors.Join(registry.Register(m.duties), registry.Register(m.payments), registry.Register(m.epoch))
}

func (m *dutyMetrics) reset() {
	m.duties.Reset()
	m.payments.Reset()
	m.epoch.Reset()
	m.pods = nil
}

// dutySeries is one value of the counter of duties.
type dutySeries struct {
	duty, result string
	count        int64
}

func seriesOf(n Counts) []dutySeries {
	return []dutySeries{
		{"attestation", "done", n.Attested},
		{"attestation", "missed", n.MissedAttestations},
		{"proposal", "done", n.Proposed},
		{"proposal", "missed", n.MissedProposals},
		{"sync", "done", n.SyncMessages},
		{"sync", "missed", n.MissedSyncMessages},
	}
}

// count adds the duties of an epoch to the metrics. If fresh is false, an earlier leader has
// counted the epoch, and count only creates the series.
func (m *dutyMetrics) count(epoch uint64, pods []Group, fresh bool) {
	m.epoch.WithLabelValues().Set(float64(epoch))
	present := make(map[Holder]bool)
	free := maxMetricPods - len(m.pods)
	for _, p := range pods {
		if !m.pods[p.Holder] {
			free--
			if free < 0 {
				p.Namespace = ""
				p.Pod = "(other)"
			}
		}
		present[p.Holder] = true
		if !fresh {
			p.Counts = Counts{}
		}
		for _, s := range seriesOf(p.Counts) {
			m.duties.WithLabelValues(p.Pool, p.Namespace, p.Pod, s.duty, s.result).Add(float64(s.count))
		}
		m.payments.WithLabelValues(p.Pool, "elsewhere").Add(float64(p.PaidElsewhere))
		m.payments.WithLabelValues(p.Pool, "no-payload").Add(float64(p.LostPayloads))
		m.payments.WithLabelValues(p.Pool, "unknown").Add(float64(p.PaymentUnknown))
	}
	for h := range m.pods {
		if present[h] {
			continue
		}
		for _, s := range seriesOf(Counts{}) {
			m.duties.DeleteLabelValues(h.Pool, h.Namespace, h.Pod, s.duty, s.result)
		}
	}
	m.pods = present
}
