package overview

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/internal/pqview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descAttention = gauge.Desc("attention", "Items that need attention, as this node sees them.", "code", "severity")
	descSubject   = gauge.Desc("attention_subject", "Items that need attention, by the member, pool or pod affected.",
		"code", "severity", "member", "pool", "pod_namespace", "pod_name")
	descMemberUp    = gauge.Desc("member_up", "1 for each member that this node reaches, including itself.", "member")
	descMemberInfo  = gauge.Desc("member_info", "1, with the name of this node as a label.", "member")
	descTokenExpiry = gauge.Desc("token_expiry_timestamp_seconds",
		"Expiry time of each access token that has an attention item.", "id", "name", "role")
	descPQValidators = gauge.Desc("pq_validators",
		"Validators by pool and by their state before the Izar fork.", "pool", "state")
)

type collector struct{ service *Service }

// Describe implements prometheus.Collector.
func (collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- descAttention
	ch <- descSubject
	ch <- descMemberUp
	ch <- descMemberInfo
	ch <- descTokenExpiry
	ch <- descPQValidators
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	last := c.service.current(0)
	counts := last.items.Counts()
	for _, k := range checks.Kinds() {
		gauge.To(ch)(descAttention, float64(counts[k]), k.Code, string(k.Severity))
	}
	for s, n := range last.items.CountsBySubject(last.facts) {
		gauge.To(ch)(descSubject, float64(n), s.Kind.Code, string(s.Kind.Severity),
			s.Member, s.Pool, s.Namespace, s.Pod)
	}
	collectMembers(last.facts, gauge.To(ch))
	collectPQValidators(last.facts, gauge.To(ch))
	for _, t := range last.facts.ExpiringTokens {
		gauge.To(ch)(descTokenExpiry, float64(t.Expires.Unix()), t.Caller.Credential, t.Caller.Name,
			string(t.Caller.Role))
	}
}

func collectPQValidators(f *facts.Facts, send gauge.Tell) {
	for _, pool := range pqview.Pools(f.View, f.PQ, func(string) bool { return true }) {
		for _, state := range pq.States {
			send(descPQValidators, float64(pool.States[string(state)]), pool.Pool, string(state))
		}
	}
}

func collectMembers(f *facts.Facts, send gauge.Tell) {
	// Two members can have one name, and a repeated series would fail the whole scrape.
	isUp := make(map[string]bool)
	for _, m := range f.Cluster.Members {
		isUp[m.Name] = isUp[m.Name] || m.State != wire.MemberStateUnreachable
		if m.ID == f.Status.NodeID {
			send(descMemberInfo, 1, m.Name)
		}
	}
	for name, up := range isUp {
		send(descMemberUp, gauge.OneIf(up), name)
	}
}
