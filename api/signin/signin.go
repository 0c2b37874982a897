// Package signin has the handlers that begin and end sessions of browsers and command lines.
// Package access validates the sessions.
package signin

import (
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// Service implements the operations on sessions, and records why sign-ins fail.
type Service struct {
	provider provider
	cookies  *access.Cookies
	// These limits keep anonymous callers from flooding the provider with code exchanges, or the
	// log with messages.
	exchanges, logLines *ratelimit.Buckets

	// Only [Service.Check] uses these fields.
	lastCheck       time.Time
	lastCheckFailed bool
}

// New creates the service. If cfg is the zero value, OIDC is disabled.
func New(cfg OIDC, cookies *access.Cookies) *Service {
	return &Service{
		provider: provider{OIDC: cfg, health: signinhealth.NewRecord()}, cookies: cookies,
		exchanges: ratelimit.New(2, 50), logLines: ratelimit.New(1, 10),
	}
}

// Routes is short for [New] and [Service.Routes].
func Routes(cfg OIDC, cookies *access.Cookies) []httpserver.Route { return New(cfg, cookies).Routes() }

// Routes returns the operations on sessions.
func (s *Service) Routes() []httpserver.Route {
	op := httpserver.NewRoute
	readers := httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	all := httpserver.Access{
		Rule:   access.Rule{Roles: append([]access.Role{access.RolePod, access.RoleUser}, access.Readers.Roles...)},
		Object: httpserver.OwnOnly,
	}
	people := httpserver.Access{Rule: access.Rule{People: true}, Object: httpserver.OwnOnly}
	return []httpserver.Route{
		op(http.MethodGet, "/v1/session", all.WithSessions(), httpserver.LocalState, describeSession),
		op(http.MethodPost, "/v1/session", readers.WithSessions(), httpserver.LocalState, beginSession),
		op(http.MethodDelete, "/v1/session", httpserver.Public, httpserver.LocalState, endSession),
		op(http.MethodGet, "/v1/session/clouds", people.WithSessions(), httpserver.Reads, s.listOwnClouds),
		op(http.MethodGet, "/v1/session/command-line", httpserver.Public, httpserver.LocalState, s.describeSignIn),
		op(http.MethodPost, "/v1/session/command-line", httpserver.Public, httpserver.LocalState,
			httpserver.WithBody(s.redeemCode)),
		op(http.MethodGet, startPath, httpserver.Public, httpserver.LocalState, s.startOIDC, "next", "cloud", "choose"),
		// OIDC providers add their own query parameters to the callback. It is therefore a
		// WithoutState route, because such routes accept unknown parameters.
		op(http.MethodGet, CallbackPath, httpserver.Public, httpserver.WithoutState, s.finishOIDC),
	}
}

func describeSession(c *httpserver.Call) (httpserver.Answer, error) {
	return httpserver.OK(c.Session()), nil
}

func beginSession(c *httpserver.Call) (httpserver.Answer, error) {
	return httpserver.Answer{Status: http.StatusNoContent}, c.SignIn("")
}

func endSession(c *httpserver.Call) (httpserver.Answer, error) {
	c.SignOut()
	return httpserver.Answer{Status: http.StatusNoContent}, nil
}
