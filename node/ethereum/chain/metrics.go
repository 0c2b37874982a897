package chain

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/gauge"
)

// Metrics describe the execution clients. The caller of NewMetrics registers and resets them.
type Metrics struct {
	Up     *prometheus.GaugeVec // Up has no labels.
	Usable *prometheus.GaugeVec // Usable and Used have the label "client".
	Used   *prometheus.GaugeVec
}

// NewMetrics returns metrics without values.
func NewMetrics() Metrics {
	byLabel := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "keysteward", Name: name, Help: help}, labels)
	}
	return Metrics{
		Up: byLabel("execution_client_up", "1 if the execution client responds and is on the configured chain."),
		Usable: byLabel("execution_client_well",
			"1 if the execution client is usable, 0 if it is skipped. Reported only if several clients are "+
				"configured.", "client"),
		Used: byLabel("execution_client_used", "1 for the execution client in use.", "client"),
	}
}

// setUsable sets the Usable gauge of each client. Like setUsed, it does nothing if m is nil.
func (m *Metrics) setUsable(list []*endpoint) {
	for _, e := range list {
		if m != nil {
			m.Usable.WithLabelValues(e.client.Host).Set(gauge.OneIf(e.usable()))
		}
	}
}

func (m *Metrics) setUsed(list []*endpoint, used *endpoint) {
	for _, e := range list {
		if m != nil {
			m.Used.WithLabelValues(e.client.Host).Set(gauge.OneIf(e == used))
		}
	}
}
