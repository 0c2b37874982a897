package podtoken

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

func newReviewCounter() *prometheus.CounterVec {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "keysteward_pod_token_reviews_total",
		Help: "Reviews of pod tokens by Kubernetes, by result: accepted, rejected, failed.",
	}, []string{"result"})
	for _, err := range []error{nil, ErrRefused, ErrUnavailable} {
		counter.WithLabelValues(resultLabel(err))
	}
	return counter
}

func resultLabel(err error) string {
	switch {
	case err == nil:
		return "accepted"
	case errors.Is(err, ErrRefused):
		return "rejected"
	}
	return "failed"
}

// Metrics returns the counter of reviews.
func (c *Cache) Metrics() prometheus.Collector { return c.reviews }
