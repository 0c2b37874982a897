package overview

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/gauge"
)

var descAttention = gauge.Desc("attention", "Items that need a person, as this node sees them.", "code", "severity")

type collector struct{ service *Service }

// Describe implements prometheus.Collector.
func (collector) Describe(ch chan<- *prometheus.Desc) { ch <- descAttention }

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	counts := make(map[string]float64)
	c.service.snapshot(0).eachItem(&access.Caller{}, func(it *item) { counts[it.code]++ })
	for code, k := range kinds {
		gauge.To(ch)(descAttention, counts[code], code, string(k.severity))
	}
}
