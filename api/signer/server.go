package signer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/tlsport"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// MaxBody is the maximum length of a request in bytes. It is so large because a proposer that
// builds its own payload sends all of the payload's transactions. The largest block (EIP-7934) has
// about 24 MiB in JSON.
const MaxBody = 32 << 20

const (
	headerTimeout = 10 * time.Second
	bodyTimeout   = 30 * time.Second
	// idleTimeout is longer than the idle timeouts of validator clients, so that the client closes
	// first. A client that sends on a connection which the server is closing would miss its duty.
	idleTimeout  = 3 * time.Minute
	drainTimeout = 5 * time.Second
)

// Signer is implemented by package node/ethereum/signer.
type Signer interface {
	// Sign signs a message for a pod. Its errors wrap the errors that package node/ethereum/signer
	// exports.
	Sign(
		ctx context.Context, by signer.Requester, pubkey validator.PublicKey, m *message.Message,
	) (validator.Signature, error)
	// SignOperation signs an exit or a deposit. It returns the same errors as Sign.
	SignOperation(
		ctx context.Context, by *fsmpb.Caller, pubkey validator.PublicKey, op *message.Operation,
	) (validator.Signature, error)
	// Share processes the status report from a pod of a shared pool, and returns the keys that are
	// assigned to that pod. It returns the same errors as Sign.
	Share(ctx context.Context, r *shares.Report) (shares.Share, error)
	// PublicKeys returns the keys that the pod can use.
	PublicKeys(p *fsmpb.Pod) []validator.PublicKey
	// Failed counts and logs a request that was not answered with 200.
	Failed(f signer.Failure)
	// Stale reports whether this node's state may be so old that Update must be called before
	// answering.
	Stale() bool
	// Update waits until this node's state includes everything that was committed before the call.
	Update(ctx context.Context) error
	// CheckClock returns an error while this node's wall clock is wrong.
	CheckClock() error
	// Healthy returns nil if the node expects to be able to sign now. Otherwise its error says why
	// not.
	Healthy() error
}

// Config configures a [Server].
type Config struct {
	// BelowFloor works like BelowFloor of package node. It can be nil.
	BelowFloor func() error

	Signer Signer
	// Holders authenticates callers.
	Holders *access.Holders
	Network message.Network
	// View returns the node's state. If it is nil, answers do not name their cluster.
	View func() *fsm.View
	// ExitDomain returns the signature domain for voluntary exits. If it is nil, the server signs
	// neither exits nor deposits.
	ExitDomain     func(context.Context) (message.ExitDomain, error)
	MaxConnections int
	Logger         *slog.Logger
}

// Server answers validator clients.
type Server struct {
	cfg     Config
	handler http.Handler

	// attestation caches the last parsed attestation request.
	attestation atomic.Pointer[parsedRequest]
	// longReportLock and longReportQueue serialize the status reports that list many keys.
	longReportLock  *semaphore.Weighted
	longReportQueue *ratelimit.Slots
}

// New creates a server. It does not listen until [Server.Serve] is called.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, longReportLock: semaphore.NewWeighted(1), longReportQueue: ratelimit.NewSlots(1)}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /api/v1/eth2/sign/{identifier}", s.handle(s.sign))
	mux.HandleFunc("POST "+wire.SignerBatchPath, s.handle(s.signBatch))
	mux.HandleFunc("GET /api/v1/eth2/publicKeys", s.handle(s.publicKeys))
	mux.HandleFunc("POST /keysteward/v1/share", s.handle(s.handleShareReport))
	mux.HandleFunc("GET /upcheck", s.upcheck)
	mux.HandleFunc("GET /healthcheck", s.healthcheck)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, r, access.Holder{}, signer.Failure{}, errPath)
	})
	s.handler = mux
	return s
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.cfg.View != nil {
		if cluster := s.cfg.View().Meta().GetClusterId(); cluster != "" {
			w.Header().Set(wire.ClusterHeader, cluster)
		}
	}
	s.handler.ServeHTTP(w, r)
}

// Serve answers requests until the context ends, and closes the listener. Without TLS, only
// loopback addresses are allowed. It accepts TLS 1.2, because Teku and Nimbus support nothing
// newer.
func (s *Server) Serve(ctx context.Context, ln net.Listener, config *tls.Config) error {
	if config == nil && !httpserver.IsLoopback(ln.Addr().String()) {
		_ = ln.Close()
		return fmt.Errorf("listen on %s for validator clients: %w", ln.Addr(), httpserver.ErrPlainHTTP)
	}
	server := &http.Server{
		Handler: s, ReadHeaderTimeout: headerTimeout, ReadTimeout: bodyTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: httpserver.MaxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
	}
	if s.cfg.MaxConnections > 0 {
		ln = httpserver.LimitConnections(server, ln, s.cfg.MaxConnections)
	}
	served := make(chan error, 1)
	go func() { served <- tlsport.Serve(server, ln, config, nil, s.cfg.Logger) }()
	select {
	case err := <-served:
		return fmt.Errorf("serve validator clients on %s: %w", ln.Addr(), err)
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if err := server.Shutdown(drain); err != nil {
		_ = server.Close()
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve validator clients on %s: %w", ln.Addr(), err)
	}
	return nil
}
