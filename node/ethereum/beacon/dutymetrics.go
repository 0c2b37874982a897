package beacon

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// maxMetricPods bounds the series. Further pods are counted together.
const maxMetricPods = 2000

// dutyMetrics have values on the leader only.
type dutyMetrics struct {
	duties *prometheus.CounterVec
	epoch  *prometheus.GaugeVec
	pods   map[Holder]bool // that have series
}

func newDutyMetrics(registry prometheus.Registerer) (*dutyMetrics, error) {
	m := &dutyMetrics{
		duties: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "chain_duties_total", Help: "Attestations and proposals as the beacon chain recorded them.",
		}, []string{"pool", "pod_namespace", "pod_name", "duty", "result"}),
		epoch: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "keysteward", Name: "chain_duties_epoch", Help: "Last epoch whose duties were read from the beacon chain.",
		}, nil),
	}
	return m, errors.Join(registry.Register(m.duties), registry.Register(m.epoch))
}

func (m *dutyMetrics) reset() {
	m.duties.Reset()
	m.epoch.Reset()
	m.pods = nil
}

// count only creates the series if an earlier leader has counted the epoch.
func (m *dutyMetrics) count(epoch uint64, pods []Group, fresh bool) {
	m.epoch.WithLabelValues().Set(float64(epoch))
	present := make(map[Holder]bool)
	room := maxMetricPods - len(m.pods)
	for _, p := range pods {
		if !m.pods[p.Holder] {
			room--
			if room < 0 {
				p.Namespace = ""
				p.Pod = "(other)"
			}
		}
		present[p.Holder] = true
		if !fresh {
			p.Counts = Counts{}
		}
		for i, n := range []int64{p.Attested, p.MissedAttestations, p.Proposed, p.MissedProposals} {
			m.duties.WithLabelValues(dutyLabels(p.Holder, i)...).Add(float64(n))
		}
	}
	for h := range m.pods {
		for i := 0; i < 4 && !present[h]; i++ {
			m.duties.DeleteLabelValues(dutyLabels(h, i)...)
		}
	}
	m.pods = present
}

// dutyLabels are those of a holder's i-th series.
func dutyLabels(h Holder, i int) []string {
	return []string{h.Pool, h.Namespace, h.Pod, [...]string{"attestation", "proposal"}[i/2], [...]string{"done", "missed"}[i%2]}
}
