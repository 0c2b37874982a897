package clouds

import (
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/tracing"
)

// ErrConfig is wrapped by errors about a [Config].
var ErrConfig = errors.New("invalid logical cloud configuration")

// Config configures a [Controller]. Only Secrets is required.
type Config struct {
	// Secrets encrypts and decrypts kubeconfigs and keys.
	Secrets *Secrets
	// Logger discards everything by default.
	Logger *slog.Logger
	// Metrics is a new registry by default.
	Metrics prometheus.Registerer
	// Tracer creates spans of requests to Kubernetes; nil creates none.
	Tracer trace.Tracer
	// Origins finds the API requests that caused them; may be nil.
	Origins *tracing.Origins
	// Now is the clock for certificates; failpoint.Now by default.
	Now func() time.Time
	// DriftCheckEvery is the time between two drift checks of a cluster; 20 seconds by default,
	// varied by up to a quarter.
	DriftCheckEvery time.Duration
	// StuckAfter is the time until a failing removal of a cloud is reported as stuck; 60 seconds by
	// default.
	StuckAfter time.Duration
	// SilentAfter is the time until a signer without a response is reported; 10 seconds by default.
	SilentAfter time.Duration
	// FailAfter is the time until a user's first certificate fails without one; 2 minutes by default.
	FailAfter time.Duration
	// RetryMin and RetryMax bound the pause after a failure; 0.5 and 60 seconds by default.
	RetryMin, RetryMax time.Duration

	// These let tests intercept requests.
	wrap        func(http.RoundTripper) http.RoundTripper
	dialOptions []grpc.DialOption
}

func (c Config) complete() (Config, error) {
	if c.Secrets == nil {
		return c, errors.Join(ErrConfig, errors.New("Secrets is missing"))
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.Now == nil {
		c.Now = failpoint.Now
	}
	for value, standard := range map[*time.Duration]time.Duration{
		&c.DriftCheckEvery: 20 * time.Second, &c.FailAfter: 2 * time.Minute,
		&c.StuckAfter: time.Minute, &c.SilentAfter: 10 * time.Second, &c.RetryMin: 500 * time.Millisecond, &c.RetryMax: time.Minute,
	} {
		if *value <= 0 {
			*value = standard
		}
	}
	return c, nil
}
