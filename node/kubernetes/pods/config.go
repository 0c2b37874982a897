package pods

import (
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/fsm"
)

// ErrConfig is wrapped by errors about a [Config].
var ErrConfig = errors.New("invalid pod watcher configuration")

// Config configures a [Watcher] and its [Controller]. Kubernetes and View are required.
type Config struct {
	// Kubernetes is the connection to the cluster that runs the pods.
	Kubernetes *rest.Config
	// View returns the replicated state as this node has applied it. The watcher remembers a
	// deleted pod for as long as that state refers to the pod.
	View func() *fsm.View
	// Namespaces lists the namespaces to watch. If it is empty, all are watched.
	Namespaces []string
	// Node is the ID of this Keysteward node. It is recorded in proofs of termination and in
	// Kubernetes Events.
	Node string
	// RestAfterProof is how long keys stay in quarantine after their pod is proven to have stopped.
	// It is measured in cluster time.
	RestAfterProof time.Duration
	// Logger receives the log messages. By default they are discarded.
	Logger *slog.Logger
	// Metrics is where the metrics are registered. The default is a new registry.
	Metrics prometheus.Registerer
	// RetryMin and RetryMax bound the backoff after a failure. The defaults are 0.2 and 15 seconds.
	RetryMin, RetryMax time.Duration

	// wrapTransport lets tests intercept requests.
	wrapTransport func(http.RoundTripper) http.RoundTripper
	// now returns the current time. Tests replace it.
	now func() time.Time
	// maxWatchLag is how long an existing pod may be missing from the watcher's list, since a watch
	// can be slightly behind. If a pod is missing for longer, the watcher lists the pods again.
	// relistPause is the minimum time between two such lists.
	maxWatchLag, relistPause time.Duration
	// withdrawAfter is how long to wait after a pod was deleted before its pending request for keys
	// is withdrawn.
	withdrawAfter time.Duration
}

func (c Config) complete() (Config, error) {
	switch {
	case c.Kubernetes == nil:
		return c, errors.Join(ErrConfig, errors.New("no Kubernetes client"))
	case c.View == nil:
		return c, errors.Join(ErrConfig, errors.New("no view of the cluster state"))
	case c.RestAfterProof < 0:
		return c, errors.Join(ErrConfig, errors.New("RestAfterProof is negative"))
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.RetryMin <= 0 {
		c.RetryMin = 200 * time.Millisecond
	}
	if c.RetryMax <= 0 {
		c.RetryMax = 15 * time.Second
	}
	if c.now == nil {
		c.now = time.Now
	}
	if c.maxWatchLag <= 0 {
		c.maxWatchLag = 3 * time.Second
	}
	if c.relistPause <= 0 {
		c.relistPause = 30 * time.Second
	}
	if c.withdrawAfter <= 0 {
		c.withdrawAfter = time.Minute
	}
	c.Namespaces = slices.Compact(slices.Sorted(slices.Values(c.Namespaces)))
	return c, nil
}
