// Package httpserver is the HTTP server of the API. The method serve in route.go takes each request
// through these steps: authorization (package access), query parameters (query.go), the choice of
// node (redirect.go) and state (reads.go), the handler of its [Route], and the answer. errors.go
// converts all errors to problems. Handlers propose commands with their [Call], which adds the
// caller for the audit log.
package httpserver

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// DefaultMaxHeld is the default for Config.MaxHeld, the number of requests that may wait for a
// state change at one time.
const DefaultMaxHeld = 10_000

// Config configures a [Server].
type Config struct {
	Node Node
	// Sealed reports whether the node is sealed, and why.
	Sealed func() (reason string, sealed bool)
	// WrongNetwork works like [node.Node.WrongNetwork]. It can be nil.
	WrongNetwork func() error
	// BelowFloor works like [node.Node.BelowFloor]. It can be nil.
	BelowFloor func() error
	// MaxHeld is how many requests may wait for a state change (?wait) at one time. 0 means
	// [DefaultMaxHeld].
	MaxHeld int
	// MaxConnections limits the open connections. 0 means [DefaultMaxConnections].
	MaxConnections int
	Logger         *slog.Logger
	// RequestLevel is the log level of the access log. Health probes and metrics scrapes are logged
	// at debug level, or at RequestLevel if that is lower.
	RequestLevel slog.Level
	// Tracer creates spans of requests; it can be nil.
	Tracer trace.Tracer
	// Registry receives the metrics of the API.
	Registry *prometheus.Registry
	// Shares assigns the keys of shared pools to pods. It is nil if the remote signer is disabled.
	Shares *shares.Shares
	// Members is the transport for requests to other members. If it is nil, all callers are
	// redirected to the leader.
	Members http.RoundTripper
	// ForwardToLeader makes a follower forward the requests that do not say whether they want a
	// redirect.
	ForwardToLeader bool
}

// Node is a member of the cluster.
type Node interface {
	// Status returns what the node knows about itself and the leader.
	Status() node.Status
	// Leads reports whether this node is the leader. It is much faster than Status().IsLeader.
	Leads() bool
	// AwaitLeader waits for the result of a leader election if one has just begun.
	AwaitLeader(ctx context.Context) (changed <-chan struct{})
	// LastContact returns the time since the last contact with a leader. It is much faster than
	// Status().LastContact.
	LastContact() time.Duration
	// View returns the state that this node has applied so far.
	View() *fsm.View
	// ReadBarrier returns once this node has applied everything that was committed before the call.
	// It returns [node.ErrNotLeader] if this node is not the leader.
	ReadBarrier(ctx context.Context) error
	// Barrier returns once this node has applied all earlier log entries. Unlike ReadBarrier, it
	// also waits for entries that are not committed yet.
	Barrier(ctx context.Context) error
	// Propose replicates a command and returns its result. It fills in the command's version,
	// leadership session and wall clock time. Errors wrap [fsm.Refusal], or are
	// [node.ErrNotLeader], [node.ErrUnknownOutcome] or [node.ErrTooLarge].
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
	// Checks returns the results of the readiness checks.
	Checks() []node.Check
}

// Server answers HTTP requests. It cannot be restarted, because long polling (?wait) stays disabled
// once a call of Serve has returned.
type Server struct {
	cfg     Config
	gate    *access.Gate
	echo    *echo.Echo
	metrics *metrics
	holds   *heldRequests
	// connections applies one limit to all listeners together.
	connections  *connectionLimiter
	forwardSlots forwardSlots
	Routes       []Route
	// guardLock is the lock of [Call.Guard].
	guardLock chan struct{}
	// pendingRecords has the goroutines of [Call.RecordLater].
	pendingRecords errgroup.Group
}

// New creates a server for the routes. The gate authenticates and authorizes every request.
func New(cfg Config, gate *access.Gate, routes []Route) (*Server, error) {
	if cfg.MaxConnections <= 0 {
		cfg.MaxConnections = DefaultMaxConnections
	}
	if cfg.MaxHeld == 0 {
		cfg.MaxHeld = DefaultMaxHeld
	}
	s := &Server{
		cfg:          cfg,
		gate:         gate,
		Routes:       routes,
		holds:        newHeldRequests(cfg.Node, cfg.MaxHeld),
		connections:  newConnectionLimiter(cfg.MaxConnections),
		guardLock:    make(chan struct{}, 1),
		forwardSlots: newForwardSlots(cfg.MaxConnections),
	}
	s.pendingRecords.SetLimit(maxPendingRecords)
	var err error
	s.metrics, err = newMetrics(s)
	if err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	s.echo = s.router(routes)
	return s, nil
}

// Stop wakes all requests that are waiting for a state change. Later requests do not wait at all.
func (s *Server) Stop() { s.holds.stop() }

// Handler returns the handler for all routes. Unlike [Server.Serve], it does not limit connections.
func (s *Server) Handler() http.Handler { return s.echo }
