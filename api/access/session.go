package access

import (
	"cmp"
	"crypto/sha256"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/node/failpoint"
)

// DefaultSessionDuration is the life of a browser session.
const DefaultSessionDuration = 4 * time.Hour

// SessionCookie is the name of the session's cookie.
const SessionCookie = "keysteward-session"

// session names one credential. It has no role: that is looked up for each request, so a session
// ends with its credential.
type session struct {
	Expires     time.Time         `json:"expires"`
	TokenHash   []byte            `json:"token,omitempty"`
	Certificate *certificateNames `json:"certificate,omitempty"`
	User        *User             `json:"user,omitempty"`
}

// Cookies encrypts the cookies of this node.
func (g *Gate) Cookies() *Cookies { return g.cookies }

// SignIn returns the cookie of a new session for an access token, or for the request's own token or
// client certificate if that is empty. A session cannot create another one.
func (g *Gate) SignIn(r *http.Request, token string) (Caller, *http.Cookie, error) {
	token = strings.TrimSpace(token)
	if token == "" {
		token, _ = bearer(r)
	}
	s, given := sessionFor(r, token)
	if !given {
		return Caller{}, nil, g.Deny(remoteOf(r), "no-credentials", challenge("", "signing in needs an access token or a client certificate"))
	}
	return g.beginSession(r, s)
}

// SignInUser is [Gate.SignIn] for a user whom the OIDC provider has authenticated.
func (g *Gate) SignInUser(r *http.Request, u User) (Caller, *http.Cookie, error) {
	u.Groups = g.cfg.Users.knownGroups(u.Groups) // hundreds would not fit a cookie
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
		return session{Certificate: namesOf(c)}, true
	}
	return session{}, false
}

func (g *Gate) beginSession(r *http.Request, s session) (Caller, *http.Cookie, error) {
	caller, expires, err := g.callerOfSession(s, remoteOf(r))
	if err == nil {
		caller.Remote = remoteOf(r)
		err = g.inRole(caller, Readers)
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

// sessionOf returns the session of a request without a bearer token, unless it has expired.
func (g *Gate) sessionOf(r *http.Request) (s session, valid bool) {
	if d, forwarded := r.Context().Value(delegationKey{}).(delegation); forwarded {
		return d.Session, true
	}
	if HasBearer(r) {
		return session{}, false
	}
	return g.sessionOfCookie(r)
}

// sessionOfCookie is separate because its result is allocated, which requests with a token should not pay.
func (g *Gate) sessionOfCookie(r *http.Request) (s session, valid bool) {
	if !g.cookies.Read(r, SessionCookie, &s) || !failpoint.Now().Before(s.Expires) {
		return session{}, false
	}
	if s.Certificate != nil && !s.Certificate.describes(certificateOf(r)) { // its CA may have been removed
		return session{}, false
	}
	return s, true
}

// HasSession reports whether the request has a session's cookie, valid or not.
func HasSession(r *http.Request) bool {
	_, err := r.Cookie(ExpiredCookie(r, SessionCookie).Name)
	return err == nil
}

// SessionEnd is zero for a request without a session.
func (g *Gate) SessionEnd(r *http.Request) time.Time {
	s, _ := g.sessionOf(r)
	return s.Expires
}

// callerOfSession also returns the expiry of the credential, zero for never.
func (g *Gate) callerOfSession(s session, remote string) (caller Caller, expires time.Time, err error) {
	switch {
	case s.Certificate != nil:
		caller, err = g.callerOfCertificate(s.Certificate.certificate(), remote)
		return caller, s.Certificate.NotAfter, err
	case s.User != nil:
		if caller, found := g.cfg.Users.lookup(*s.User); found {
			return caller, time.Time{}, nil
		}
		return caller, expires, g.Deny(remote, "oidc", challenge("", "no entry of --oidc-roles matches the user "+s.User.name()))
	}
	var hash [sha256.Size]byte
	copy(hash[:], s.TokenHash)
	caller, expires, suspended, known := g.ownerOfHash(hash)
	if !known {
		return caller, expires, g.wrongToken(remote, "unknown-token", "unknown or revoked token")
	}
	return caller, expires, g.checkToken(remote, expires, suspended)
}

// checkOrigin rejects changes that another site makes a browser send: browsers add cookies and
// client certificates automatically, but not bearer tokens.
func (g *Gate) checkOrigin(r *http.Request, remote string) error {
	if _, given := bearer(r); given || g.origins.Check(r) == nil {
		return nil
	}
	return g.Deny(remote, "cross-site",
		problem.New(problem.Forbidden, "the request comes from a page of another origin: open Keysteward's own page"))
}
