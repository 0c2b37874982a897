package pods

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/gauge"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// metrics exports the state of the watches. On the leader, it also exports the number of keys in
// quarantine.
type metrics struct {
	w       *Watcher
	session atomic.Pointer[Session]
	proofs  *prometheus.CounterVec
	events  *prometheus.CounterVec
}

var (
	descWatched = gauge.Desc("pods_followed", "Pods that this node watches.")
	descUp      = gauge.Desc("pod_watch_up",
		"1 if the pod watch is working, 0 otherwise. The label 'code' gives the reason.", "code")
	descAge = gauge.Desc("pod_watch_age_seconds",
		"Time since the last event of the pod watch or the node watch, whichever is longer.")
	descUnwatched   = gauge.Desc("pods_not_followed", "Pods holding keys in unwatched namespaces.")
	descQuarantined = gauge.Desc("keys_resting",
		"Quarantined keys without proof of termination, by reason, on the leader.", "code")
	descProven = gauge.Desc("keys_proven",
		"Quarantined keys with proof of termination, by kind, on the leader.", "kind")
)

func newMetrics(registry prometheus.Registerer, w *Watcher) (*metrics, error) {
	m := &metrics{
		w: w,
		proofs: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward",
			Name:      "pod_proofs_total",
			Help:      "Proofs of termination of pods that held keys, by kind.",
		}, []string{"kind"}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward",
			Name:      "pod_events_total",
			Help:      "Kubernetes Events about pods, by reason and result.",
		}, []string{"reason", "result"}),
	}
	var errs []error
	for _, c := range []prometheus.Collector{m, m.proofs, m.events} {
		errs = append(errs, registry.Register(c))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("register pod metrics: %w", err)
	}
	return m, nil
}

func (m *metrics) begin(s Session) { m.session.Store(&s) }

// end stops exporting the metrics that only the leader has.
func (m *metrics) end() { m.session.Store(nil) }

func (m *metrics) proof(kind fsmpb.Proof_Kind) { m.proofs.WithLabelValues(proofLabel(kind)).Inc() }

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descWatched, descUp, descAge, descUnwatched, descQuarantined, descProven} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	emit := gauge.To(ch)
	status := m.w.Status()
	emit(descWatched, float64(status.Pods))
	emit(descUp, gauge.OneIf(status.Code == ""), status.Code)
	emit(descAge, status.Age.Seconds())
	emit(descUnwatched, float64(m.w.unwatchedPods(m.w.cfg.View()).pods))
	s := m.session.Load()
	if s == nil {
		return
	}
	quarantined := map[string]int{}
	withProof := map[string]int{}
	for a := range (*s).View().Allocations() {
		switch {
		case a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_RESTING:
		case a.GetProof() != nil:
			withProof[proofLabel(a.GetProof().GetKind())] += len(a.GetKeys())
		default:
			quarantined[codeOf(a)] += len(a.GetKeys())
		}
	}
	for code, n := range quarantined {
		emit(descQuarantined, float64(n), code)
	}
	for kind, n := range withProof {
		emit(descProven, float64(n), kind)
	}
}

// proofLabel returns the label value of a kind of proof.
func proofLabel(kind fsmpb.Proof_Kind) string {
	switch kind {
	case fsmpb.Proof_KIND_CALLER:
		return "caller"
	case fsmpb.Proof_KIND_OPERATOR:
		return "operator"
	case fsmpb.Proof_KIND_POD_TERMINATED:
		return podproof.Terminated.String()
	case fsmpb.Proof_KIND_OUT_OF_SERVICE:
		return podproof.OutOfService.String()
	case fsmpb.Proof_KIND_LEASE_EXPIRED:
		return "lease-expired"
	case fsmpb.Proof_KIND_REMOTE_SIGNER, fsmpb.Proof_KIND_UNSPECIFIED:
		// Keys of the remote signer have no quarantine.
	}
	return "unknown"
}
