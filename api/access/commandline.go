package access

import (
	"context"
	"net/http"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/failpoint"
)

// The CLI gets a copy of a person's browser session in two steps. First the browser passes a code
// to the CLI over loopback (RFC 8252). Then the CLI exchanges the code and its PKCE verifier
// (RFC 7636) for a bearer token. The code and the token are encrypted like cookies, so any node can
// serve either step. A different purpose string goes into the keys for cookies, codes and tokens,
// so none of the three can stand in for another.
const (
	codePurpose        = "code for the command line"
	commandLinePurpose = "session of the command line"

	commandLinePrefix = "kss_"
	codeLifetime      = time.Minute
)

type signInCode struct {
	// Session keeps the expiry of the browser's session. If it got a new expiry, a person whose
	// account was disabled could keep access for two session lifetimes instead of one.
	Session   session   `json:"session"`
	Challenge string    `json:"challenge"`
	Expires   time.Time `json:"expires"`
}

// NewCode returns a code that only the CLI with the verifier of codeChallenge can redeem. The
// request must have passed [Gate.Admit], with the browser session of a person.
func (g *Gate) NewCode(r *http.Request, codeChallenge string) (string, error) {
	s, valid := g.sessionOfCookie(r)
	if !valid || s.User == nil || HasBearer(r) {
		return "", g.Deny(remoteHost(r), "sign-in-code",
			problem.New(problem.Forbidden,
				"only a browser that has signed in with a company account can confirm a sign-in"))
	}
	if err := g.cookies.requireSharedKey(); err != nil {
		return "", err
	}
	return g.cookies.encrypt(codePurpose, signInCode{
		Session:   s,
		Challenge: codeChallenge,
		Expires:   failpoint.Now().Add(codeLifetime),
	})
}

// RedeemCode exchanges a code for a bearer token, and also returns the token's caller. Redeeming
// the code again before it expires gives the same session, so a lost response does no harm.
func (g *Gate) RedeemCode(r *http.Request, code, verifier string) (_ Caller, token string, err error) {
	if err := g.cookies.requireSharedKey(); err != nil {
		return Caller{}, "", err
	}
	remote := remoteHost(r)
	var c signInCode
	switch {
	case !g.cookies.decrypt(codePurpose, code, &c):
		err = g.rejectInvalidToken(remote, "sign-in-code", "this cluster did not issue the code: sign in again")
	case oauth2.S256ChallengeFromVerifier(verifier) != c.Challenge:
		err = g.rejectInvalidToken(remote, "sign-in-code", "the code belongs to another sign-in attempt: sign in again")
	case !failpoint.Now().Before(c.Expires):
		err = g.rejectInvalidToken(remote, "sign-in-code",
			"the code of "+c.Session.User.name()+" is older than a minute: sign in again")
	}
	if err != nil {
		return Caller{}, "", err
	}
	caller, err := g.callerOfCommandLine(r.Context(), c.Session, remote)
	if err != nil {
		return Caller{}, "", err
	}
	token, err = g.cookies.encrypt(commandLinePurpose, c.Session)
	return caller, commandLinePrefix + token, err
}

// isCommandLine reports whether a bearer token has the form of a CLI session.
func (g *Gate) isCommandLine(token string) bool {
	return g.OffersOIDC() && strings.HasPrefix(token, commandLinePrefix)
}

func (g *Gate) authenticateCommandLine(ctx context.Context, token, remote string) (Caller, error) {
	if err := g.cookies.requireSharedKey(); err != nil {
		return Caller{}, err
	}
	var s session
	if !g.cookies.decrypt(commandLinePurpose, strings.TrimPrefix(token, commandLinePrefix), &s) {
		return Caller{}, g.rejectInvalidToken(remote, "unknown-session",
			"unknown session: it is from another cluster, or the root key was replaced since it began")
	}
	return g.callerOfCommandLine(ctx, s, remote)
}

// callerOfCommandLine gives every person the role user. The CLI stores the session in a file, and
// whoever reads that file must not gain an admin's rights.
func (g *Gate) callerOfCommandLine(ctx context.Context, s session, remote string) (Caller, error) {
	if !failpoint.Now().Before(s.Expires) {
		return Caller{}, g.denyCaller(s.User.withoutRole(), remote, "ended-session",
			challengeProblem(`, error="invalid_token"`,
				"the session of "+s.User.name()+" ended at "+s.Expires.UTC().Format(time.RFC3339)))
	}
	c, _, err := g.callerOfSession(ctx, s, remote, Rule{})
	if err != nil {
		return Caller{}, err
	}
	return Caller{
		Name:           c.Name,
		Role:           RoleUser,
		Remote:         remote,
		Method:         c.Method,
		Credential:     c.Credential,
		Person:         c.Person,
		CommandLineEnd: s.Expires,
	}, nil
}
