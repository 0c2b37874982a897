// Package access authenticates and authorizes callers: access tokens (tokenfile.go), client
// certificates (certificate.go), pod tokens (podtoken.go, podrules.go), roles and limits
// (permit.go, caller.go), sessions (session.go, commandline.go), limits on wrong tokens
// (logins.go), limits on what one credential may use (limits.go, allowance.go), and the log of
// denied requests (attempts.go). Every request passes the [Gate].
package access

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// The rate limit protects a node from faulty callers. Callers that work correctly stay far below
// it.
const (
	// DefaultRateLimit is the default number of requests per second that one caller may send.
	DefaultRateLimit = 500
	// rateBurst is how many seconds' worth of requests a caller may send at once. It lets many pods
	// that share one token start at the same time.
	rateBurst = 4
)

// Config configures a [Gate].
type Config struct {
	// Tokens are the access tokens from the file that --token-hashes specifies. It is nil if there
	// is no such file.
	Tokens *Tokens
	// Certificates maps client certificates to callers. If it is nil, a certificate's organization
	// field determines the caller's role.
	Certificates *CertificateRoles
	// Renewed is a client certificate that a program renews. It can be nil.
	Renewed *RenewedCertificate
	// PodTokens verifies the service-account tokens of pods. If it is nil, such tokens are
	// rejected.
	PodTokens PodTokens
	// Pods lists the pods that may request keys. It is required if PodTokens is set.
	Pods PodRules
	// AllowedNamespaces is an additional restriction: a pod that matches Pods must also be in one
	// of these namespaces. An empty list allows all namespaces.
	AllowedNamespaces []string
	// PodRefused is called when a pod has authenticated but may not request keys. It must not
	// block. It can be nil.
	PodRefused func(pod podtoken.Pod, why string)
	// RateLimit is the number of requests per second that one caller may send. A caller may send
	// four seconds' worth at once. 0 disables the limit.
	RateLimit int
	// LeaseDuration is how long a pod's lease on its keys lasts, or 0 if leases are disabled. Short
	// leases must be renewed more often, so they raise the rate limit for pods' changes.
	LeaseDuration time.Duration
	// SessionKey returns 32 secret bytes that all members share. If it is nil or fails, sessions
	// are valid on this node only.
	SessionKey func() ([]byte, error)
	// SessionDuration is how long a browser session is valid. 0 means [DefaultSessionDuration].
	SessionDuration time.Duration
	// Users maps users of the OIDC provider to callers. It is nil if there is no provider.
	Users *UserRoles
	// Contact says whom a suspended person should ask. It can be empty.
	Contact string
	// Freshness says whether the state is current. It is nil only if the state is not replicated.
	Freshness Freshness
}

func (c Config) check() error {
	switch {
	case c.PodTokens != nil && len(c.Pods) == 0:
		return errors.New("pod tokens need --pods, which names the pods that may request keys")
	case c.RateLimit < 0:
		return fmt.Errorf("invalid rate limit of %d requests per second", c.RateLimit)
	}
	return nil
}

// Gate authenticates and authorizes all callers.
type Gate struct {
	cfg Config
	// state returns the state of this node, which contains the access tokens.
	state func() *fsm.View
	// requestLimit limits the requests of each caller, and is nil if there is no limit. logins
	// limits wrong tokens.
	requestLimit *ratelimit.Buckets
	logins       *loginLimiter
	limits       credentialLimits
	slowed       *slowedTable

	denied   *prometheus.CounterVec // denied counts denied requests by reason.
	attempts *attemptLog

	cookies *Cookies
	origins http.CrossOriginProtection

	// uses records when credentials were used, for the list of tokens and for expiry warnings.
	uses *useTable

	addresses addressTable
}

// NewGate creates a gate that accepts the access tokens in the token file and in the replicated
// state.
func NewGate(cfg Config, state func() *fsm.View, registry prometheus.Registerer) (*Gate, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	g := &Gate{
		cfg: cfg, state: state, cookies: newCookies(cfg.SessionKey), logins: newLoginLimiter(), uses: &useTable{},
		attempts: newAttemptLog(), slowed: &slowedTable{Limit: maxSlowed},
		denied: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_refused_callers_total",
			Help: "Requests denied because of their caller or rate, by reason.",
		}, []string{"reason"}),
	}
	if cfg.Freshness == nil {
		g.cfg.Freshness = unreplicatedFreshness{g}
	}
	g.limits = newCredentialLimits(cfg.LeaseDuration, state)
	if n := cfg.RateLimit; n > 0 {
		g.requestLimit = ratelimit.New(float64(n), rateBurst*n)
	}
	return g, registry.Register(g.denied)
}

// Admit authenticates the caller, and checks its rate limit and its role. skipRateLimit turns off
// the rate limit, but only for requests that the rule allows without authentication. It is meant
// for health probes and metrics scrapers.
func (g *Gate) Admit(r *http.Request, rule Rule, skipRateLimit bool) (Caller, error) {
	remote := remoteHost(r)
	if err := g.checkOrigin(r, remote); err != nil {
		return Caller{}, err
	}
	if rule.Open != nil && rule.Open(r) {
		caller := Caller{Name: "anonymous", Remote: remote}
		if skipRateLimit {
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
	return caller, g.checkRole(caller, rule)
}

func remoteHost(r *http.Request) string {
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		return host
	}
	return r.RemoteAddr
}

// AdmitAgain repeats the checks for a request that was admitted earlier, such as one that waits for
// keys. Since then its token may have been revoked, its certificate may have expired, or its pod
// may have been deleted. The repetition does not count toward the rate limit.
func (g *Gate) AdmitAgain(r *http.Request, rule Rule, before Caller) (Caller, error) {
	caller, err := g.authenticate(r, before.Remote, rule)
	if err != nil {
		return Caller{}, err
	}
	caller.Remote = before.Remote
	caller.state = g.state
	return caller, g.checkRole(caller, rule)
}

func (g *Gate) checkRole(caller Caller, rule Rule) error {
	asPerson := rule.People && caller.Person != nil
	if asPerson || slices.Contains(rule.Roles, caller.Role) {
		return nil
	}
	return g.denyCaller(caller, caller.Remote, "role",
		problem.New(problem.Forbidden, "%s has the role %s, which does not permit this "+
			"request", caller.Name, caller.Role))
}

func (g *Gate) checkRateLimit(c Caller) error {
	if g.requestLimit == nil {
		return nil
	}
	wait := g.requestLimit.Take(c.Key(), time.Now())
	if wait == 0 {
		return nil
	}
	p := problem.New(
		problem.TooManyRequests,
		"%s exceeded the limit of %d requests per second",
		c.Name,
		g.cfg.RateLimit,
	)
	p.Retry = wait
	return g.denyCaller(c, c.Remote, tooManyRequests, p)
}

// deniedRequest is the error for a denied request. It wraps the problem that is sent to the caller,
// and adds what [Gate.LogAttempt] logs.
type deniedRequest struct {
	*problem.Problem
	remote, reason string
	// caller is set if the request was denied before its handler knew the caller.
	caller Caller
	// unknownID is the ID that an unknown token would have.
	unknownID string
}

// Unwrap returns the problem.
func (r *deniedRequest) Unwrap() error { return r.Problem }

const unknownToken = "unknown-token"

// ErrUnknownToken lets errors.Is detect that a request was denied because this node does not know
// its token. A sender of too many wrong tokens gets a rate limit error instead, which does not
// match ErrUnknownToken.
var ErrUnknownToken = errors.New("unknown token")

const expiredToken = "expired-token"

// ErrExpiredToken matches the error for an access token that has expired.
var ErrExpiredToken = errors.New("expired token")

const suspendedToken = "suspended-token"

const suspendedPerson = "suspended-person"

// ErrSuspended matches the error for a person whom an admin has suspended.
var ErrSuspended = errors.New("suspended person")

// DependsOnState reports whether a newer state could lift a denial, because the token may just have
// been created, extended or confirmed.
func DependsOnState(err error) bool {
	denied, isDenied := errors.AsType[*deniedRequest](err)
	return isDenied && slices.Contains([]string{unknownToken, expiredToken, suspendedToken}, denied.reason)
}

// Is implements the interface of errors.Is.
func (r *deniedRequest) Is(target error) bool {
	unknown := target == ErrUnknownToken && r.reason == unknownToken
	expired := target == ErrExpiredToken && r.reason == expiredToken
	suspended := target == ErrSuspended && r.reason == suspendedPerson
	return unknown || expired || suspended
}

// Deny counts a denied request and returns its error. [Gate.LogAttempt] logs that error when the
// request is answered.
func (g *Gate) Deny(remote, reason string, p *problem.Problem) error {
	return g.denyCaller(Caller{}, remote, reason, p)
}

// denyCaller is [Gate.Deny] for a request whose credential is authentic, even if it is not valid.
func (g *Gate) denyCaller(c Caller, remote, reason string, p *problem.Problem) error {
	g.denied.WithLabelValues(reason).Inc()
	return &deniedRequest{Problem: p, remote: remote, reason: reason, caller: c}
}

// denyTemporarily denies a request that can be repeated later.
func (g *Gate) denyTemporarily(remote, reason string, wait time.Duration, format string, args ...any) error {
	p := problem.New(problem.TooManyRequests, format, args...)
	p.Retry = wait
	return g.Deny(remote, reason, p)
}
