package access

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// authenticate identifies the caller. It uses the first credential that the request has: the bearer
// token, a valid session cookie, or the client certificate.
func (g *Gate) authenticate(r *http.Request, remote string, rule Rule) (Caller, error) {
	if d := delegationOf(r); d != nil {
		return g.authenticateDelegated(r.Context(), d, remote, rule)
	}
	if token, given := bearerToken(r); given {
		return g.authenticateToken(r.Context(), token, remote, rule)
	}
	if s, valid := g.sessionOf(r); valid && !rule.signing {
		caller, _, err := g.callerOfSession(r.Context(), s, remote, rule)
		return caller, err
	}
	certificate := certificateOf(r)
	if certificate == nil {
		return Caller{}, g.noCredentials(remote)
	}
	return g.callerOfCertificate(certificate, remote, rule)
}

func (g *Gate) noCredentials(remote string) error {
	return g.Deny(remote, "no-credentials",
		challengeProblem("", "send the header Authorization: Bearer <token>. Most HTTP clients drop this header "+
			"after a redirect to the leader: avoid the redirect with the header X-Keysteward-Forward: true, "+
			"or use curl --location-trusted"))
}

func (g *Gate) callerOfCertificate(certificate *x509.Certificate, remote string, rule Rule) (Caller, error) {
	caller, err := g.cfg.Certificates.Lookup(certificate, failpoint.Now())
	if err != nil {
		refused := Caller{Method: byCertificate, Credential: certificate.SerialNumber.Text(16)}
		return Caller{}, g.denyCaller(refused, remote, "certificate", problem.New(problem.Forbidden, "%v", err))
	}
	g.uses.recordCertificate(certificate, caller, rule, failpoint.Now())
	return caller, nil
}

// authenticateToken identifies the caller of a bearer token of any kind. Access tokens are looked
// up before any rate limit applies, so that callers with wrong tokens cannot lock out callers with
// valid tokens. That lookup is cheap, unlike a token review by Kubernetes.
func (g *Gate) authenticateToken(ctx context.Context, token, remote string, rule Rule) (Caller, error) {
	hash := sha256.Sum256([]byte(token))
	if g.isCommandLine(token) && !g.hasToken(hash) {
		return g.authenticateCommandLine(ctx, token, remote)
	}
	isPodToken := g.cfg.PodTokens != nil && podtoken.IsJWT(token) && !g.hasToken(hash)
	if !isPodToken {
		t, known, err := g.findToken(ctx, hash, remote, rule)
		switch {
		case err != nil:
			return Caller{}, err
		case !known:
			return Caller{}, g.rejectUnknownToken(hash, remote, "unknown token")
		}
		return t.caller, g.checkToken(t, remote, rule)
	}
	if err := g.cfg.PodTokens.CheckClaims(token); err != nil {
		return Caller{}, g.rejectInvalidToken(remote, "pod-token", err.Error())
	}
	return g.authenticatePod(ctx, token, remote, rule)
}

// checkToken records the use of a token, and rejects it if it is suspended or has expired. The
// error can name the token, because the caller has shown that it knows the secret.
func (g *Gate) checkToken(t accessToken, remote string, rule Rule) error {
	now := failpoint.Now()
	g.uses.recordToken(t, rule, now)
	switch {
	case t.suspended:
		return g.denyCaller(t.caller, remote, suspendedToken, challengeProblem(`, error="invalid_token"`, fmt.Sprintf(
			"%s is suspended after a restore: "+
				"an admin can reactivate it with keysteward tokens confirm %s, or create another",
			t, t.caller.Credential)))
	case t.hasExpired(now):
		advice := "an admin can extend it with keysteward tokens extend " + t.caller.Credential
		if t.caller.Method == byTokenFile {
			advice = "change its expiry in the servers' --token-hashes"
		}
		return g.denyCaller(t.caller, remote, expiredToken, challengeProblem(`, error="invalid_token"`,
			fmt.Sprintf("%s expired at %s: %s", t, t.expires.UTC().Format(time.RFC3339), advice)))
	}
	return nil
}

// rejectInvalidToken rejects a token that this node found invalid without asking Kubernetes. If too
// many invalid tokens have arrived, it tells the caller to wait instead.
func (g *Gate) rejectInvalidToken(remote, reason, detail string) error {
	if wait := g.logins.localRejections.record(remote); wait > 0 {
		return g.tooManyLogins(remote, wait)
	}
	return g.Deny(remote, reason, challengeProblem(`, error="invalid_token"`, detail))
}

func (g *Gate) rejectUnknownToken(hash tokenHash, remote, detail string) error {
	err := g.rejectInvalidToken(remote, unknownToken, detail)
	if denied, isDenied := errors.AsType[*deniedRequest](err); isDenied {
		denied.unknownID = tokenIDOf(hash)
	}
	return err
}

func (g *Gate) tooManyLogins(remote string, wait time.Duration) error {
	return g.denyTemporarily(remote, "too-many-logins", wait, "too many requests with unknown tokens, "+
		"from this address or in total: check the token, and try again later")
}

// HasBearer reports whether a request has a bearer token. If so, the request's other credentials
// are ignored.
func HasBearer(r *http.Request) bool {
	if d := delegationOf(r); d != nil {
		return d.Kind == kindBearer
	}
	_, given := bearerToken(r)
	return given
}

// bearerToken returns the token of the request (RFC 6750).
func bearerToken(r *http.Request) (token string, given bool) {
	scheme, token, found := strings.Cut(r.Header.Get("Authorization"), " ")
	if !found || !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(token), true
}

// certificateOf returns the client certificate that the TLS handshake has verified, or nil if there
// is none.
func certificateOf(r *http.Request) *x509.Certificate {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || len(r.TLS.VerifiedChains[0]) == 0 {
		return nil
	}
	return r.TLS.VerifiedChains[0][0]
}

// tokenIDOf derives a token's ID from its hash. The state machine derives the ID in the same way.
func tokenIDOf(hash [sha256.Size]byte) string { return hex.EncodeToString(hash[:8]) }

func challengeProblem(challengeParams, detail string) *problem.Problem {
	p := problem.New(problem.Unauthenticated, "%s", detail)
	p.Challenge = `Bearer realm="keysteward"` + challengeParams
	return p
}
