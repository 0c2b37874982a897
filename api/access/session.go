package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/failpoint"
)

// DefaultSessionDuration is how long a browser session is valid by default.
const DefaultSessionDuration = 4 * time.Hour

// SessionCookie is the name of the session's cookie.
const SessionCookie = "keysteward-session"

// session is the content of a session cookie. It refers to exactly one credential: a token, a
// certificate or an OIDC user. It contains no role: the role is looked up for each request, so a
// session ends when its credential is revoked.
type session struct {
	Expires     time.Time         `json:"expires"`
	TokenHash   []byte            `json:"token,omitempty"`
	Certificate *certificateNames `json:"certificate,omitempty"`
	User        *User             `json:"user,omitempty"`
}

// Cookies returns the encrypter for the cookies of this node.
func (g *Gate) Cookies() *Cookies { return g.cookies }

// SignIn starts a session for an access token, and returns the session's cookie. If token is empty,
// it uses the request's bearer token or client certificate. An existing session cookie is not
// accepted as a credential here.
func (g *Gate) SignIn(r *http.Request, token string) (Caller, *http.Cookie, error) {
	token = strings.TrimSpace(token)
	if token == "" {
		token, _ = bearerToken(r)
	}
	s, given := sessionFor(r, token)
	if !given {
		return Caller{}, nil, g.Deny(remoteHost(r), "no-credentials", challengeProblem("",
			"signing in needs an access token or a client certificate"))
	}
	return g.beginSession(r, s)
}

// SignInUser starts a session for a user whom the OIDC provider has authenticated, and returns the
// session's cookie.
func (g *Gate) SignInUser(r *http.Request, u User) (Caller, *http.Cookie, error) {
	u.SignedIn = failpoint.Now().UnixNano()
	u.ResumeStamp = g.state().ResumeStamp(u.Address(), u.Subject)
	u = u.forSession(g.cfg.Users, g.state())
	return g.beginSession(r, session{User: &u})
}

// OffersOIDC reports whether users of an OIDC provider can sign in.
func (g *Gate) OffersOIDC() bool { return g.cfg.Users != nil }

func sessionFor(r *http.Request, token string) (s session, given bool) {
	if token != "" {
		hash := sha256.Sum256([]byte(token))
		return session{TokenHash: hash[:]}, true
	}
	if c := certificateOf(r); c != nil {
		return session{Certificate: certificateNamesOf(c)}, true
	}
	return session{}, false
}

func (g *Gate) beginSession(r *http.Request, s session) (Caller, *http.Cookie, error) {
	caller, expires, err := g.callerOfSession(r.Context(), s, remoteHost(r), Readers)
	if err == nil {
		caller.Remote = remoteHost(r)
		err = g.checkRole(caller, Rule{Roles: Readers.Roles, People: true})
	}
	if err != nil {
		return Caller{}, nil, err
	}
	now := failpoint.Now()
	s.Expires = now.Add(cmp.Or(g.cfg.SessionDuration, DefaultSessionDuration))
	if !expires.IsZero() && expires.Before(s.Expires) {
		s.Expires = expires
	}
	cookie, err := g.cookies.New(r, SessionCookie, s, s.Expires.Sub(now))
	return caller, cookie, err
}

// sessionOf returns the session of a request, and whether it is valid. For a forwarded request it
// returns the session that the forwarding member sent along. A request with a bearer token has no
// session.
func (g *Gate) sessionOf(r *http.Request) (s session, valid bool) {
	if d := delegationOf(r); d != nil {
		if d.Kind != kindSession {
			return session{}, false
		}
		return d.Session, true
	}
	if HasBearer(r) {
		return session{}, false
	}
	return g.sessionOfCookie(r)
}

// sessionOfCookie returns the session in the request's cookie, and whether it is valid. It is a
// separate function because s escapes to the heap, and requests with a bearer token should not pay
// for that allocation.
func (g *Gate) sessionOfCookie(r *http.Request) (s session, valid bool) {
	if !g.cookies.Read(r, SessionCookie, &s) || !failpoint.Now().Before(s.Expires) {
		return session{}, false
	}
	// If the session was started with a client certificate, the browser must present that
	// certificate on every request. This way the TLS handshake checks that its CA is still trusted.
	if s.Certificate != nil && !s.Certificate.describes(certificateOf(r)) {
		return session{}, false
	}
	return s, true
}

// HasSession reports whether the request has a session cookie, valid or not.
func HasSession(r *http.Request) bool {
	_, err := r.Cookie(ExpiredCookie(r, SessionCookie).Name)
	return err == nil
}

// SessionEnd returns when the request's session expires, or the zero time if it has no valid
// session.
func (g *Gate) SessionEnd(r *http.Request) time.Time {
	s, _ := g.sessionOf(r)
	return s.Expires
}

// callerOfSession returns the caller for the credential that a session was started with. It also
// returns when the credential expires, or the zero time if it never does.
func (g *Gate) callerOfSession(
	ctx context.Context, s session, remote string, rule Rule,
) (caller Caller, expires time.Time, err error) {
	switch {
	case s.Certificate != nil:
		caller, err = g.callerOfCertificate(s.Certificate.certificate(), remote, rule)
		return caller, s.Certificate.NotAfter, err
	case s.User != nil:
		caller, err = g.callerOfPerson(*s.User, remote)
		return caller, time.Time{}, err
	}
	var hash tokenHash
	copy(hash[:], s.TokenHash)
	t, known, err := g.findToken(ctx, hash, remote, rule)
	if err != nil {
		return caller, expires, err
	}
	if !known {
		return caller, expires, g.rejectUnknownToken(hash, remote, "unknown or revoked token")
	}
	return t.caller, t.expires, g.checkToken(t, remote, rule)
}

// callerOfPerson returns the caller for an OIDC user. A suspended person gets 403, because 401
// would make the person's programs sign in again.
func (g *Gate) callerOfPerson(u User, remote string) (Caller, error) {
	state := g.state()
	if state.SuspensionNames(u.Address(), u.Subject) {
		return Caller{}, g.denyCaller(u.withoutRole(), remote, suspendedPerson,
			problem.New(problem.Forbidden, "%s is suspended: ask %s", u.name(), cmp.Or(g.cfg.Contact, "an admin")))
	}
	if u.ResumeStamp < state.ResumeStamp(u.Address(), u.Subject) {
		return Caller{}, g.denyCaller(u.withoutRole(), remote, "ended-session",
			challengeProblem(`, error="invalid_token"`, "a suspension ended the session of "+u.name()))
	}
	if caller, found := g.cfg.Users.lookup(u); found {
		g.addresses.record(u, failpoint.Now())
		return caller, nil
	}
	return Caller{}, g.denyCaller(u.withoutRole(), remote, "oidc",
		challengeProblem("", "no entry of --oidc-roles matches the user "+u.name()))
}

// checkOrigin protects against cross-site request forgery. Browsers add cookies and client
// certificates automatically, even to requests that another site triggers. They never add a bearer
// token, so requests with one need no check.
func (g *Gate) checkOrigin(r *http.Request, remote string) error {
	if _, given := bearerToken(r); given || g.origins.Check(r) == nil {
		return nil
	}
	return g.Deny(remote, "cross-site",
		problem.New(problem.Forbidden, "the request comes from a web page with a different origin: "+
			"use Keysteward's own page"))
}
