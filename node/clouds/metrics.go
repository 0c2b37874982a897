package clouds

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/gauge"
)

// metrics exports the controller's metrics. The metrics that are derived from the state are
// exported only on the leader.
type metrics struct {
	session      atomic.Pointer[Session]
	up           *prometheus.GaugeVec
	issued       prometheus.Histogram
	foreign      prometheus.Counter
	personTokens prometheus.Counter
	driftChecks  *prometheus.CounterVec
	driftObjects *prometheus.CounterVec
}

var (
	descCertificates = gauge.Desc("cloud_certificates",
		"Certificates of logical clouds, by state, on the leader.", "state")
	descClouds = gauge.Desc("cloud_clouds", "Logical clouds, by state, on the leader.", "state")
	descWaits  = gauge.Desc("cloud_waits",
		"Waiting certificates and objects of logical clouds, by reason, on the leader.", "code")
	descClusterState = gauge.Desc("kubernetes_cluster_state",
		"1 for the current state of a registered Kubernetes cluster, on the leader; "+
			"state is ready or the cause of a failure.",
		"provider", "cluster", "state")
	descClusterExpiry = gauge.Desc("kubernetes_cluster_credential_expiry_timestamp_seconds",
		"Expiry of the registered certificate or token, on the leader.", "provider", "cluster")
	descExpiry = gauge.Desc("cloud_certificate_first_expiry_timestamp_seconds",
		"Earliest expiry of a current certificate.")
)

func newMetrics(registry prometheus.Registerer, _ *Controller) (*metrics, error) {
	m := &metrics{
		up: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "keysteward", Name: "kubernetes_cluster_up",
			Help: "1 while the leader can use the registered Kubernetes cluster, 0 while it is unreachable.",
		}, []string{"provider", "cluster"}),
		issued: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "keysteward", Name: "cloud_certificate_issue_duration_seconds",
			Help:    "Time to issue and store a certificate, from its request or the start of its renewal.",
			Buckets: prometheus.ExponentialBuckets(0.02, 2.5, 12),
		}),
		foreign: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "keysteward",
			Name:      "cloud_foreign_requests_total",
			Help:      "CSRs that another party created with the name of a Keysteward CSR.",
		}),
		personTokens: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "cloud_person_tokens_total",
			Help: "Tokens issued to people who signed in. " +
				"The audit log records only the first token per person, cloud and session.",
		}),
		driftChecks: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward",
			Name:      "cloud_sweeps_total",
			Help:      "Drift checks of Kubernetes clusters, by result.",
		}, []string{"result"}),
		driftObjects: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "cloud_swept_total",
			Help: "Objects handled by drift checks: deleted (unused), reapplied (missing or changed), or skipped " +
				"(newer than the cluster state).",
		}, []string{"what"}),
	}
	var errs []error
	for _, c := range []prometheus.Collector{
		m, m.up, m.issued, m.foreign, m.personTokens, m.driftChecks, m.driftObjects,
	} {
		errs = append(errs, registry.Register(c))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("register logical cloud metrics: %w", err)
	}
	return m, nil
}

func (m *metrics) begin(s Session) { m.session.Store(&s) }

// end stops exporting the metrics that only the leader has.
func (m *metrics) end() {
	m.session.Store(nil)
	m.up.Reset()
}

func (m *metrics) setReachable(key clusterKey, up bool) {
	value := 0.0
	if up {
		value = 1
	}
	m.up.WithLabelValues(key.provider, key.name).Set(value)
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descCertificates, descClouds, descWaits, descExpiry, descClusterState, descClusterExpiry,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	s := m.session.Load()
	if s == nil {
		return
	}
	view := (*s).View()
	states := make(map[fsmpb.CertificateState]int)
	waits := make(map[string]int)
	first := int64(0)
	for c := range view.AllKubernetesClusters() {
		collectHealth(ch, c)
		for row := range view.CertificatesOn(c.GetProvider(), c.GetMetadata().GetName()) {
			if row.GetRemoved() {
				continue
			}
			states[row.GetState()]++
			if row.GetCode() != "" {
				waits[row.GetCode()]++
			}
			if end := row.GetNotAfterWallMs(); end != 0 && (first == 0 || end < first) {
				first = end
			}
		}
	}
	emit := gauge.To(ch)
	for state, n := range states {
		emit(descCertificates, float64(n), stateLabel(state))
	}
	for code, n := range waits {
		emit(descWaits, float64(n), code)
	}
	clouds := make(map[fsmpb.CloudState]int)
	for c := range view.AllClouds() {
		clouds[c.GetState()]++
	}
	for state, n := range clouds {
		emit(descClouds, float64(n), fsm.StateText(state))
	}
	if first != 0 {
		emit(descExpiry, float64(first)/float64(time.Second/time.Millisecond))
	}
}

func collectHealth(ch chan<- prometheus.Metric, c *fsmpb.KubernetesCluster) {
	emit := gauge.To(ch)
	health := c.GetHealth()
	if health != nil {
		emit(descClusterState, 1, c.GetProvider(), c.GetMetadata().GetName(), cmp.Or(health.GetCode(), "ready"))
	}
	if ms := health.GetExpiresWallMs(); ms != 0 {
		emit(descClusterExpiry, float64(time.UnixMilli(ms).Unix()), c.GetProvider(), c.GetMetadata().GetName())
	}
}

// stateLabel returns the label value of a certificate's state.
func stateLabel(s fsmpb.CertificateState) string {
	switch s {
	case fsmpb.CertificateState_CERTIFICATE_STATE_WANTED:
		return "wanted"
	case fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED:
		return "requested"
	case fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED:
		return "approved"
	case fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED:
		return "issued"
	case fsmpb.CertificateState_CERTIFICATE_STATE_DENIED:
		return "denied"
	case fsmpb.CertificateState_CERTIFICATE_STATE_FAILED:
		return "failed"
	case fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED:
		return "not-needed"
	case fsmpb.CertificateState_CERTIFICATE_STATE_UNSPECIFIED:
	}
	return "unknown"
}
