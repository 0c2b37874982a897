package httpserver

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
)

// SignIn begins a browser session, and sets c.Caller. See [access.Gate.SignIn].
func (c *Call) SignIn(token string) error {
	return c.beginSession(c.server.gate.SignIn(c.Request(), token))
}

// SignInUser begins a browser session for a user whom the OIDC provider has authenticated, and sets
// c.Caller.
func (c *Call) SignInUser(u access.User) error {
	return c.beginSession(c.server.gate.SignInUser(c.Request(), u))
}

func (c *Call) beginSession(caller access.Caller, cookie *http.Cookie, err error) error {
	if err != nil {
		return err
	}
	c.Caller = caller
	c.SetCookie(cookie)
	c.Log().Info("signed in", "role", caller.Role, "with", caller.Method)
	return nil
}

// NewCode returns the code with which a browser passes its session to the command line. See
// [access.Gate.NewCode].
func (c *Call) NewCode(challenge string) (string, error) {
	return c.server.gate.NewCode(c.Request(), challenge)
}

// RedeemCode begins the session of a command line, and sets c.Caller. See [access.Gate.RedeemCode].
func (c *Call) RedeemCode(code, verifier string) (token string, err error) {
	caller, token, err := c.server.gate.RedeemCode(c.Request(), code, verifier)
	if err != nil {
		return "", err
	}
	c.Caller = caller
	c.Log().Info("command line signed in", "until", caller.CommandLineEnd)
	return token, nil
}

// SignOut removes the session's cookie from the browser.
func (c *Call) SignOut() { c.SetCookie(access.ExpiredCookie(c.Request(), access.SessionCookie)) }

// SetCookie adds a cookie to the answer.
func (c *Call) SetCookie(cookie *http.Cookie) {
	c.echo.Response().Header().Set("Cache-Control", "no-store")
	c.echo.SetCookie(cookie)
}

// Session describes the caller.
func (c *Call) Session() wire.Session {
	return wire.Session{
		Name:       c.Caller.Name,
		Role:       string(c.Caller.Role),
		Method:     c.Caller.Method,
		Namespaces: c.Caller.Namespaces,
		Projects:   c.Caller.Projects,
		Pools:      c.Caller.Pools,
		Expires:    cmp.Or(c.Caller.CommandLineEnd, c.server.gate.SessionEnd(c.Request())).UTC(),
	}
}

// OffersOIDC reports whether /v1/session/oidc is configured.
func (c *Call) OffersOIDC() bool { return c.server.gate.OffersOIDC() }

// LastUse is [access.Gate.LastUse].
func (c *Call) LastUse(tokenID string) time.Time { return c.server.gate.LastUse(tokenID) }

// LastWithoutAddress is [access.Gate.LastWithoutAddress].
func (c *Call) LastWithoutAddress() time.Time { return c.server.gate.LastWithoutAddress() }

// NoteUserInfoAddresses is [access.Gate.NoteUserInfoAddresses].
func (c *Call) NoteUserInfoAddresses() { c.server.gate.NoteUserInfoAddresses() }

// Addresses is [access.Gate.Addresses].
func (c *Call) Addresses() access.Addresses { return c.server.gate.Addresses() }

func (c *Call) inSession() bool { return !c.server.gate.SessionEnd(c.Request()).IsZero() }

// sessionUse says whether a browser session may use a route. A route that declares nothing denies
// sessions.
type sessionUse int

const (
	sessionsUndeclared sessionUse = iota
	sessionsAllowed
	sessionsDenied
)

// WithSessions lets browser sessions use the route. A cookie is easier to steal than the credential
// behind it, so the route must neither redirect money nor give lasting access to the cluster or its
// validator keys.
func (a Access) WithSessions() Access {
	a.sessions = sessionsAllowed
	return a
}

// NoSessions makes the route need a token or a client certificate.
func (a Access) NoSessions() Access {
	a.sessions = sessionsDenied
	return a
}

// CheckRoutes returns an error if a route does not declare whether browser sessions may use it.
func CheckRoutes(routes []Route) error {
	for _, r := range routes {
		if r.access.sessions == sessionsUndeclared {
			return fmt.Errorf("route %s %s does not declare whether browser sessions may use it: add WithSessions "+
				"or NoSessions to its access",
				r.Method, r.Path)
		}
	}
	return nil
}

func (c *Call) checkSession(r *Route) error {
	if r.access.sessions != sessionsAllowed && c.inSession() {
		return c.Deny("session", problem.New(problem.Forbidden,
			"this request is not permitted in a browser session: use an access token or a client certificate"))
	}
	return nil
}
