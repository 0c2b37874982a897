package httpserver

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	// series maps a seriesKey to its series, so that the labels are not validated and hashed for
	// every request.
	series sync.Map
}

func newMetrics(s *Server) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_http_requests_total", Help: "Requests by route, method and status.",
		}, []string{"route", "method", "code"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "keysteward_http_request_duration_seconds",
			Help:    "Time to the end of the response, including held requests.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10, 60},
		}, []string{"route", "method"}),
	}
	held := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_http_held_requests", Help: "Requests that are being held open while they wait for keys.",
	}, func() float64 { return float64(s.holds.count()) })
	open := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_http_connections", Help: "Open connections.",
	}, s.connections.count)
	for _, c := range []prometheus.Collector{m.requests, m.duration, held, open, s.connections.closed} {
		if err := s.cfg.Registry.Register(c); err != nil {
			return nil, fmt.Errorf("register: %w", err)
		}
	}
	return m, nil
}

type seriesKey struct {
	route  *Route
	status int
}

type series struct {
	requests prometheus.Counter
	duration prometheus.Observer
}

func (m *metrics) observeRequest(r *Route, status int, took time.Duration) {
	found, ok := m.series.Load(seriesKey{r, status})
	if !ok {
		found = series{
			m.requests.WithLabelValues(r.Path, r.Method, strconv.Itoa(status)),
			m.duration.WithLabelValues(r.Path, r.Method),
		}
		m.series.Store(seriesKey{r, status}, found)
	}
	s := found.(series)
	s.requests.Inc()
	s.duration.Observe(took.Seconds())
}
