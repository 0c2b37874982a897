// Package access authenticates and authorizes callers: access tokens (tokenfile.go), client
// certificates (certificate.go), pod tokens (podtoken.go, podrules.go), roles and limits
// (permit.go, caller.go), browser sessions (session.go), and limits on wrong tokens (logins.go).
// Every request passes the [Gate].
package access

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/ratelimit"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// Rate limits protect a node from faulty callers; others stay far below them.
const (
	// DefaultRateLimit is the number of requests per second of one caller.
	DefaultRateLimit = 500
	// rateBurst is the burst in seconds of the rate limit. It lets many pods with one token start
	// at the same time.
	rateBurst = 4
)

// Config configures a [Gate].
type Config struct {
	// Tokens are those of --token-hashes; nil is none.
	Tokens *Tokens
	// Certificates maps client certificates to callers; nil uses their organization.
	Certificates *CertificateRoles
	// PodTokens verifies pod tokens; nil rejects them.
	PodTokens PodTokens
	// Pods lists the pods that may request keys; required with PodTokens.
	Pods PodRules
	// AllowedNamespaces limits Pods further; empty allows all namespaces.
	AllowedNamespaces []string
	// PodRefused is called for authenticated pods that may not request keys. It must not block. It
	// can be nil.
	PodRefused func(pod podtoken.Pod, why string)
	// RateLimit is the number of requests per second of one caller, with a burst of four seconds; 0
	// is no limit.
	RateLimit int
	// SessionKey returns 32 secret bytes that all members share. If it is nil or fails, sessions are
	// valid on this node only.
	SessionKey func() ([]byte, error)
	// SessionDuration is the life of browser sessions; 0 is [DefaultSessionDuration].
	SessionDuration time.Duration
	// Users maps users of the OIDC provider to callers; nil without one.
	Users *UserRoles
}

func (c Config) check() error {
	switch {
	case c.PodTokens != nil && len(c.Pods) == 0:
		return errors.New("pod tokens need --pods: the pods that may request keys")
	case c.RateLimit < 0:
		return fmt.Errorf("invalid rate limit of %d requests per second", c.RateLimit)
	}
	return nil
}

// Gate authenticates and authorizes all callers.
type Gate struct {
	cfg   Config
	state func() *fsm.View // state of this node, which contains access tokens
	// pace limits the requests of each caller, nil without a limit. logins limits wrong tokens.
	pace   *ratelimit.Buckets
	logins *logins

	denied *prometheus.CounterVec // by reason
	// lines limits the log messages about denied requests; unlogged counts the omitted ones.
	lines    *rate.Limiter
	unlogged atomic.Int64

	cookies *Cookies
	origins http.CrossOriginProtection
}

// NewGate creates a gate that uses the tokens of the file and of the state.
func NewGate(cfg Config, state func() *fsm.View, registry prometheus.Registerer) (*Gate, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	g := &Gate{
		cfg: cfg, state: state, cookies: newCookies(cfg.SessionKey), logins: newLogins(), lines: rate.NewLimiter(rate.Every(time.Second), 10),
		denied: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_refused_callers_total", Help: "Requests denied because of their caller or rate, by reason.",
		}, []string{"reason"}),
	}
	if n := cfg.RateLimit; n > 0 {
		g.pace = ratelimit.New(float64(n), rateBurst*n)
	}
	return g, registry.Register(g.denied)
}

// Admit authenticates the caller and checks its role and, unless unpaced, its rate limit. Routes for
// probes and scrapers are unpaced.
func (g *Gate) Admit(r *http.Request, rule Rule, unpaced bool) (Caller, error) {
	remote := remoteOf(r)
	if err := g.checkOrigin(r, remote); err != nil {
		return Caller{}, err
	}
	if rule.Open != nil && rule.Open(r) {
		caller := Caller{Name: "anonymous", Remote: remote}
		if unpaced {
			return caller, nil
		}
		return caller, g.checkRateLimit(caller)
	}
	caller, err := g.authenticate(r, remote, rule)
	if err != nil {
		return Caller{}, err
	}
	caller.Remote = remote
	caller.state = g.state
	if err := g.checkRateLimit(caller); err != nil {
		return Caller{}, err
	}
	return caller, g.inRole(caller, rule)
}

func remoteOf(r *http.Request) string {
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		return host
	}
	return r.RemoteAddr
}

// AdmitAgain checks a held request again: its token may have been revoked, its certificate expired,
// its pod deleted. It does not count for the rate limit.
func (g *Gate) AdmitAgain(r *http.Request, rule Rule, before Caller) (Caller, error) {
	caller, err := g.authenticate(r, before.Remote, rule)
	if err != nil {
		return Caller{}, err
	}
	caller.Remote = before.Remote
	caller.state = g.state
	return caller, g.inRole(caller, rule)
}

func (g *Gate) inRole(caller Caller, rule Rule) error {
	if slices.Contains(rule.Roles, caller.Role) {
		return nil
	}
	return g.Deny(caller.Remote, "role",
		problem.New(problem.Forbidden, "%s has the role %s, which does not permit this", caller.Name, caller.Role))
}

// checkRateLimit enforces the rate limit.
func (g *Gate) checkRateLimit(c Caller) error {
	if g.pace == nil {
		return nil
	}
	wait := g.pace.Take(c.Key(), time.Now())
	if wait == 0 {
		return nil
	}
	return g.denyTemporarily(c.Remote, "too-many-requests", wait, "%s sends more than %d requests per second", c.Name, g.cfg.RateLimit)
}

// deniedRequest is the problem of a denied request.
type deniedRequest struct {
	*problem.Problem
	remote, reason string
}

// Unwrap returns the problem.
func (r *deniedRequest) Unwrap() error { return r.Problem }

const unknownToken = "unknown-token"

// ErrUnknownToken matches the denial of a token that this node's state lacks, unless its sender has tried too many.
var ErrUnknownToken = errors.New("unknown token")

// Is implements the interface of errors.Is.
func (r *deniedRequest) Is(target error) bool {
	return target == ErrUnknownToken && r.reason == unknownToken
}

// Deny counts a denied request. The problem is logged when the request is answered.
func (g *Gate) Deny(remote, reason string, p *problem.Problem) error {
	g.denied.WithLabelValues(reason).Inc()
	return &deniedRequest{p, remote, reason}
}

// denyTemporarily denies a request that can be repeated later.
func (g *Gate) denyTemporarily(remote, reason string, wait time.Duration, format string, args ...any) error {
	p := problem.New(problem.TooManyRequests, format, args...)
	p.Retry = wait
	return g.Deny(remote, reason, p)
}

// LogDenied logs the error if the request was denied, within the limit for such messages.
func (g *Gate) LogDenied(err error, requestID string, log *slog.Logger) {
	var r *deniedRequest
	if !errors.As(err, &r) {
		return
	}
	if !g.lines.Allow() {
		g.unlogged.Add(1)
		return
	}
	log.Warn("request denied", "request_id", requestID, "remote", r.remote, "why", r.reason,
		"reason", r.Detail, "notLogged", g.unlogged.Swap(0))
}
