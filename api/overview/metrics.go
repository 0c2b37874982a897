package overview

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descAttention   = gauge.Desc("attention", "Items that need attention, as this node sees them.", "code", "severity")
	descTokenExpiry = gauge.Desc("token_expiry_timestamp_seconds",
		"Expiry time of each access token that has an attention item.", "id", "name", "role")
)

type collector struct{ service *Service }

// Describe implements prometheus.Collector.
func (collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- descAttention
	ch <- descTokenExpiry
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	last := c.service.current(0)
	counts := last.items.Counts()
	for _, k := range checks.Kinds() {
		gauge.To(ch)(descAttention, float64(counts[k]), k.Code, string(k.Severity))
	}
	for _, t := range last.facts.ExpiringTokens {
		gauge.To(ch)(descTokenExpiry, float64(t.Expires.Unix()), t.Caller.Credential, t.Caller.Name,
			string(t.Caller.Role))
	}
}
