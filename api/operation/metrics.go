package operation

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descTime      = gauge.Desc("cluster_time_seconds", "Cluster time, the clock for leases and quarantines.")
	descSealed    = gauge.Desc("sealed", "1 while this node has no usable key-encryption key.")
	descDataKey   = gauge.Desc("seal_data_key_age_seconds", "Age of the current data key in cluster time.")
	descOutdated  = gauge.Desc("seal_outdated_records", "Secrets still encrypted with older data keys.")
	descLeader    = gauge.Desc("leader", "1 while this node is the leader.")
	descApplied   = gauge.Desc("applied_index", "Raft index of the state on this node.")
	descTolerance = gauge.Desc("failure_tolerance",
		"Number of voters that can fail before the cluster stops. Only the leader accounts for unreachable or "+
			"sealed voters.")
	descAudit     = gauge.Desc("audit_last_seq", "Sequence number of the newest audit record.")
	descAuditKept = gauge.Desc("audit_records", "Audit records kept in the state.")
	descTokens    = gauge.Desc("tokens", "Access tokens in the cluster state.")
	descFeatures  = gauge.Desc("feature_level", "Feature level of the cluster, which all members support.")
	descReady     = gauge.Desc("ready", "1 while a readiness check succeeds.", "check")
	descRestore   = gauge.Desc("restore_open",
		"1 while a restored backup is not confirmed: keys stay with their holders and no deposits are made.")
	descRestoreMissing = gauge.Desc("restore_missing",
		"Checks that must finish before a restore can be confirmed, by kind.", "code")
	descGrave = gauge.Desc("grave_changes_total",
		"Security-sensitive changes in the whole cluster: changed addresses, moved or exported keys, disclosed "+
			"account seeds, new admin tokens and restores.", "kind")
	descBuild = gauge.Desc("build_info", "1, with the program version as a label.", "version")
)

// nodeCollector reads the node's status and state at each scrape.
type nodeCollector struct {
	node    httpserver.Node
	sealed  func() (string, bool)
	version string
}

// Describe implements prometheus.Collector.
func (*nodeCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descTime, descSealed, descDataKey, descOutdated, descLeader, descApplied, descTolerance,
		descAudit, descAuditKept, descGrave,
		descTokens, descFeatures, descReady, descRestore, descRestoreMissing, descBuild,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(ch chan<- prometheus.Metric) {
	send := gauge.To(ch)
	status := c.node.Status()
	checks := c.node.Checks() // They must be read before the state.
	view := c.node.View()
	m := view.Meta()
	collectRestore(view, send)
	_, isSealed := c.sealed()
	send(descTime, float64(m.GetClusterTimeMs())/1000)
	send(descSealed, gauge.OneIf(isSealed))
	outdated, age := dataKeyStats(m)
	send(descDataKey, age)
	send(descOutdated, outdated)
	send(descLeader, gauge.OneIf(status.IsLeader))
	send(descApplied, float64(m.GetAppliedIndex()))
	send(descTolerance, float64(status.FailureTolerance()))
	send(descAudit, float64(m.GetNextAudit()))
	send(descAuditKept, float64(m.GetNextAudit()-view.AuditAnchor().Seq))
	tokens := 0
	for range view.Tokens("") {
		tokens++
	}
	send(descTokens, float64(tokens))
	send(descFeatures, float64(m.GetFeatureLevel()))
	for _, check := range checks {
		send(descReady, gauge.OneIf(check.OK), check.Name)
	}
	send(descBuild, 1, c.version)
	collectGraveChanges(view, checks, ch)
}

// collectGraveChanges exports nothing while the node replays its log. The counts would fall and
// rise again, which Prometheus takes for new changes.
func collectGraveChanges(view *fsm.View, checks []node.Check, ch chan<- prometheus.Metric) {
	isBehind := func(c node.Check) bool { return c.Name == "caught-up" && !c.OK }
	if slices.ContainsFunc(checks, isBehind) {
		return
	}
	for kind, n := range view.GraveChanges() {
		ch <- prometheus.MustNewConstMetric(descGrave, prometheus.CounterValue, float64(n), kind)
	}
}

func collectRestore(view *fsm.View, send gauge.Tell) {
	send(descRestore, gauge.OneIf(view.RestoreOpen()))
	lacking := make(map[string]int)
	for _, m := range view.RestoreMissing() {
		lacking[m.Code]++
	}
	for code, n := range lacking {
		send(descRestoreMissing, float64(n), code)
	}
}

// dataKeyStats returns how many secrets are still encrypted with a previous data key, and the age
// of the current data key in seconds.
func dataKeyStats(m *fsmpb.Meta) (outdated, age float64) {
	s := m.GetSeal()
	for _, t := range s.GetVersions() {
		if t.GetVersion() < s.GetCurrentVersion() {
			outdated += float64(t.GetRecords())
		}
	}
	if s != nil {
		age = float64(m.GetClusterTimeMs()-s.GetSinceMs()) / 1000
	}
	return outdated, age
}

func (s *Service) showMetrics(*httpserver.Call) (httpserver.Answer, error) {
	return httpserver.Answer{Handler: promhttp.HandlerFor(s.server.Registry, promhttp.HandlerOpts{})}, nil
}
