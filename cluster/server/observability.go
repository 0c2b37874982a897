package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/node/logqueue"
	"github.com/keysteward/keysteward/node/tracing"
)

// observabilityOptions are the flags about logs, traces and profiles.
type observabilityOptions struct {
	logFormat string
	logLevel  string
	requests  string
	// level is the parsed value of --log-requests. The method check sets it.
	level      slog.Level
	otlp       string
	contention bool
}

func (o *observabilityOptions) bind(f *pflag.FlagSet) {
	f.StringVar(&o.logFormat, "log-format", "text", "log format: text or json")
	f.StringVar(&o.logLevel, "log-level", "info", "log level: debug, info, warn or error")
	f.StringVar(&o.requests, "log-requests", "debug", "log level of requests and their commands: debug or info")
	f.StringVar(&o.otlp, "otlp-endpoint", "",
		"OTLP/HTTP receiver of traces, such as http://127.0.0.1:4318; "+
			"OTEL_… environment variables also apply (default: no traces)")
	f.BoolVar(&o.contention, "profile-contention", false,
		"record block and mutex profiles for /debug/pprof/; costs some CPU time")
}

func (o *observabilityOptions) check() error {
	switch strings.ToLower(o.requests) {
	case "debug":
		o.level = slog.LevelDebug
	case "info":
		o.level = slog.LevelInfo
	default:
		return fmt.Errorf("--log-requests %q: expected debug or info", o.requests)
	}
	u, err := url.Parse(o.otlp)
	isHTTP := err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
	if o.otlp != "" && !isHTTP {
		return fmt.Errorf("--otlp-endpoint: %w: the endpoint must be an http or https URL with a host",
			tracing.ErrConfig)
	}
	return nil
}

// logQueue returns the queue through which the server logs to standard error.
func (o *observabilityOptions) logQueue() (*logqueue.Queue, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.logLevel)); err != nil {
		return nil, fmt.Errorf("--log-level %q: expected debug, info, warn or error", o.logLevel)
	}
	switch strings.ToLower(o.logFormat) {
	case "text":
		return logqueue.New(os.Stderr, logqueue.Text(level)), nil
	case "json":
		return logqueue.New(os.Stderr, logqueue.JSON(level)), nil
	}
	return nil, fmt.Errorf("--log-format %q: expected text or json", o.logFormat)
}

const (
	// One in mutexProfileFraction contention events is recorded.
	mutexProfileFraction = 100
	blockProfileRate     = int(100 * time.Microsecond)
)

// start enables profiles and tracing. Nothing is sent yet.
func (o *observabilityOptions) start(
	ctx context.Context, version, name string, log *slog.Logger,
) (*tracing.Tracing, error) {
	if o.contention {
		runtime.SetMutexProfileFraction(mutexProfileFraction)
		runtime.SetBlockProfileRate(blockProfileRate)
	}
	t, err := tracing.New(ctx, tracing.Config{Endpoint: o.otlp, Version: version, Node: name, Logger: log})
	if err != nil {
		return nil, fmt.Errorf("--otlp-endpoint: %w", err)
	}
	return t, nil
}

// newRegistry returns a registry with the metrics of the process and of the components opened so
// far.
func (c *components) newRegistry() (*prometheus.Registry, error) {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.MustRegister(c.hangMetrics()...)
	r.MustRegister(c.clockMetric())
	if c.podTokens != nil {
		r.MustRegister(c.podTokens.Metrics())
	}
	err := errors.Join(
		r.Register(c.link),
		r.Register(c.node.Disk()),
		r.Register(c.node.Metrics()),
		r.Register(memoryMetric()),
		r.Register(c.membershipReport.Metrics()),
		c.certificates.registerMetrics(r),
		c.sealer.Register(r),
		c.tracing.Register(r),
	)
	if err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	return r, nil
}

const flushTimeout = 3 * time.Second

// closeTracing sends the last spans. An unreachable receiver does not prevent the shutdown.
func (c *components) closeTracing(ctx context.Context) {
	if c.tracing == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	if err := c.tracing.Stop(ctx); err != nil {
		c.log.Warn("last trace export failed", "error", err)
	}
}
