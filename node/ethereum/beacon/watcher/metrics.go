package watcher

import (
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/gauge"
)

const (
	// maxMetricPods limits the number of series. Further pods are counted together, as others.
	maxMetricPods = 2000
	others        = "(other)"
	// seriesRetention is how long the series of a pod or pool outlive it, so that its last counts
	// are scraped.
	seriesRetention = 15 * time.Minute
)

var descDay = gauge.Desc("chain_duties_day",
	"Attestations and proposals of the last 24 hours, by their result on the beacon chain.", "pool", "result")

// dutyMetrics counts the duties that this node has read as the leader. Prometheus ignores the value
// with which a series first appears, and a new leader reads the epochs of an outage at once. So
// every member has the series of all pools and pods before it leads, and keeps them afterward.
type dutyMetrics struct {
	duties   *prometheus.CounterVec
	payments *prometheus.CounterVec
	// epoch has a value on the leader only.
	epoch *prometheus.GaugeVec

	// mu guards the fields below.
	mu sync.Mutex
	// view and newest are nil until [Watcher.ExportFrom] is called.
	view   func() *fsm.View
	newest func() *Summary
	// lastUsed has the holders that have series. pods counts those that are single pods.
	lastUsed map[duty.Holder]time.Time
	pods     int
}

// ExportFrom gives the metrics what they need while this node does not lead: its state, and the
// newest summary of any member, which can be nil.
func (w *Watcher) ExportFrom(view func() *fsm.View, newest func() *Summary) {
	w.metrics.mu.Lock()
	defer w.metrics.mu.Unlock()
	w.metrics.view = view
	w.metrics.newest = newest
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
		lastUsed: make(map[duty.Holder]time.Time),
	}
	return m, errors.Join(registry.Register(m), registry.Register(m.epoch))
}

// Describe implements prometheus.Collector.
func (m *dutyMetrics) Describe(ch chan<- *prometheus.Desc) {
	m.duties.Describe(ch)
	m.payments.Describe(ch)
	ch <- descDay
}

// Collect implements prometheus.Collector.
func (m *dutyMetrics) Collect(ch chan<- prometheus.Metric) {
	for pool, n := range m.refresh(time.Now()).dayByPool(time.Now()) {
		gauge.To(ch)(descDay, float64(n.Done), pool, "done")
		gauge.To(ch)(descDay, float64(n.Missed), pool, "missed")
	}
	m.duties.Collect(ch)
	m.payments.Collect(ch)
}

// refresh creates the series of the present pools and pods, and deletes outdated ones. It returns
// the newest summary, or nil.
func (m *dutyMetrics) refresh(now time.Time) *Summary {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.view == nil {
		return nil
	}
	view := m.view()
	for pool := range view.Pools() {
		m.use(duty.Holder{Pool: pool.GetName()}, now)
	}
	for a := range view.Allocations() {
		pool := view.PoolName(a.GetPool())
		m.use(duty.Holder{Pool: pool}, now)
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			m.use(duty.Holder{Pool: pool, Namespace: a.GetPod().GetNamespace(), Pod: a.GetPod().GetName()}, now)
		}
	}
	for h, used := range m.lastUsed {
		if now.Sub(used) > seriesRetention {
			m.forget(h)
		}
	}
	return m.newest()
}

// use returns the holder whose series count the duties of h, and creates them if they are missing.
func (m *dutyMetrics) use(h duty.Holder, now time.Time) duty.Holder {
	if _, exists := m.lastUsed[h]; !exists && h.Namespace != "" && m.pods >= maxMetricPods {
		h = duty.Holder{Pool: h.Pool, Pod: others}
	}
	if _, exists := m.lastUsed[h]; !exists {
		m.add(h, duty.Counts{})
		if h.Namespace != "" {
			m.pods++
		}
	}
	m.lastUsed[h] = now
	return h
}

func (m *dutyMetrics) forget(h duty.Holder) {
	delete(m.lastUsed, h)
	for _, s := range seriesOf(duty.Counts{}) {
		m.duties.DeleteLabelValues(h.Pool, h.Namespace, h.Pod, s.duty, s.result)
	}
	if h.Namespace != "" {
		m.pods--
	}
	if h.Pod == "" {
		m.payments.DeletePartialMatch(prometheus.Labels{"pool": h.Pool})
	}
}

// dutySeries is one value of the counter of duties.
type dutySeries struct {
	duty, result string
	count        int64
}

func seriesOf(n duty.Counts) []dutySeries {
	return []dutySeries{
		{"attestation", "done", n.Attested},
		{"attestation", "missed", n.MissedAttestations},
		{"proposal", "done", n.Proposed},
		{"proposal", "missed", n.MissedProposals},
		{"sync", "done", n.SyncMessages},
		{"sync", "missed", n.MissedSyncMessages},
	}
}

// count adds the duties of an epoch to the metrics.
func (m *dutyMetrics) count(pods []duty.Group, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range pods {
		m.use(duty.Holder{Pool: p.Pool}, now)
		m.add(m.use(p.Holder, now), p.Counts)
	}
}

func (m *dutyMetrics) add(h duty.Holder, n duty.Counts) {
	for _, s := range seriesOf(n) {
		m.duties.WithLabelValues(h.Pool, h.Namespace, h.Pod, s.duty, s.result).Add(float64(s.count))
	}
	m.payments.WithLabelValues(h.Pool, "elsewhere").Add(float64(n.PaidElsewhere))
	m.payments.WithLabelValues(h.Pool, "no-payload").Add(float64(n.LostPayloads))
	m.payments.WithLabelValues(h.Pool, "unknown").Add(float64(n.PaymentUnknown))
}

// dayByPool sums up the present hour and the 23 before it. Pools for which an hour had no room are
// counted together. s can be nil.
func (s *Summary) dayByPool(now time.Time) map[string]PoolHour {
	if s == nil {
		return nil
	}
	pools := make(map[string]PoolHour)
	for _, h := range s.Hours {
		if now.Truncate(time.Hour).Sub(h.Start) >= day {
			continue
		}
		rest := poolHourOf(h.Counts)
		for pool, n := range h.Pools {
			pools[pool] = pools[pool].plus(n)
			rest.Done -= n.Done
			rest.Missed -= n.Missed
		}
		if rest != (PoolHour{}) {
			pools[others] = pools[others].plus(rest)
		}
	}
	return pools
}
