package clouds

import (
	"context"
	"errors"
	"log/slog"
	"net"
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
	// Logger receives the log messages. By default they are discarded.
	Logger *slog.Logger
	// Metrics is where the metrics are registered. The default is a new registry.
	Metrics prometheus.Registerer
	// Tracer creates spans for the requests to Kubernetes. If it is nil, no spans are created.
	Tracer trace.Tracer
	// Origins finds the API request that caused the work on a cloud. It may be nil.
	Origins *tracing.Origins
	// Now is the clock for certificates. The default is failpoint.Now.
	Now func() time.Time
	// DriftCheckEvery is the time between two drift checks of a cluster, varied at random by up to
	// a quarter. The default is 20 seconds.
	DriftCheckEvery time.Duration
	// StuckAfter is how long the removal of a cloud may fail before it is reported as stuck. The
	// default is 60 seconds.
	StuckAfter time.Duration
	// SilentAfter is how long to wait for a certificate before reporting that the cluster's signer
	// does not respond. The default is 10 seconds.
	SilentAfter time.Duration
	// FailAfter is how long to wait for a user's first certificate before the request counts as
	// failed. The default is 2 minutes.
	FailAfter time.Duration
	// RetryMin and RetryMax bound the backoff after a failure. The defaults are 0.5 and 60 seconds.
	RetryMin, RetryMax time.Duration
	// Dial opens the connections to API servers. The default uses TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// wrapTransport and dialOptions let tests intercept requests.
	wrapTransport func(http.RoundTripper) http.RoundTripper
	dialOptions   []grpc.DialOption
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
	for value, defaultValue := range map[*time.Duration]time.Duration{
		&c.DriftCheckEvery: 20 * time.Second,
		&c.FailAfter:       2 * time.Minute,
		&c.StuckAfter:      time.Minute,
		&c.SilentAfter:     10 * time.Second,
		&c.RetryMin:        500 * time.Millisecond,
		&c.RetryMax:        time.Minute,
	} {
		if *value <= 0 {
			*value = defaultValue
		}
	}
	return c, nil
}
