package overview

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descAttention   = gauge.Desc("attention", "Items that need a person, as this node sees them.", "code", "severity")
	descTokenExpiry = gauge.Desc("token_expiry_timestamp_seconds",
		"When an access token of the attention list expires, or has expired.", "id", "name", "role")
)

type collector struct{ service *Service }

// Describe implements prometheus.Collector.
func (collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- descAttention
	ch <- descTokenExpiry
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	counts := make(map[*attention.Kind]float64)
	last := c.service.currentOverview(0)
	last.eachItem(&access.Caller{}, func(it *item) { counts[it.kind]++ })
	for _, k := range attention.All() {
		gauge.To(ch)(descAttention, counts[k], k.Code(), string(k.Severity()))
	}
	for _, t := range last.tokens {
		gauge.To(ch)(descTokenExpiry, float64(t.Expires.Unix()), t.Caller.Credential, t.Caller.Name,
			string(t.Caller.Role))
	}
}
