package signerproxy

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// These are values of the "result" label for signing requests. For a refused request, the label is
// the HTTP status instead.
const (
	resultSigned     = "signed"
	resultLostRace   = "lost-race"
	resultUnanswered = "unanswered"
)

// metrics describe the signing requests as the validator client sees them. Unlike the nodes'
// metrics, they include requests that reached no node.
type metrics struct {
	handler  http.Handler
	requests *prometheus.CounterVec
	took     prometheus.Histogram
}

func newMetrics(isReady func() bool, clusterCount func() int) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_proxy_requests_total",
			Help: "Signing requests by result: signed, lost-race, unanswered, or the status of a refusal.",
		}, []string{"result"}),
		took: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "keysteward_proxy_request_duration_seconds",
			Help:    "Time to answer a signing request, with all attempts.",
			Buckets: []float64{.005, .01, .02, .05, .1, .25, .5, 1, 2.5},
		}),
	}
	// Create every counter at 0, because Prometheus sees no increase in a counter that first
	// appears with the value 1.
	for _, result := range []string{resultSigned, resultLostRace, resultUnanswered, "400", "403", "404", "412", "500"} {
		m.requests.WithLabelValues(result)
	}
	ready := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_proxy_ready",
		Help: "1 if /readyz answers 200.",
	}, func() float64 {
		if isReady() {
			return 1
		}
		return 0
	})
	clusters := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_proxy_clusters",
		Help: "Number of different clusters behind the addresses in --signer. More than 1 is a mistake.",
	}, func() float64 { return float64(clusterCount()) })
	registry := prometheus.NewRegistry()
	registry.MustRegister(m.requests, m.took, ready, clusters)
	m.handler = promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	return m
}

// count records the outcome of a request, if it asked for a signature.
func (m *metrics) count(r *http.Request, began time.Time, result string) {
	if r.Method == http.MethodPost {
		m.requests.WithLabelValues(result).Inc()
		m.took.Observe(time.Since(began).Seconds())
	}
}

func resultOf(status int, lostRace bool) string {
	switch {
	case lostRace:
		return resultLostRace
	case status == http.StatusOK:
		return resultSigned
	}
	return strconv.Itoa(status)
}
