package access

import (
	"bytes"
	"context"
	"crypto/sha256"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// delegationPurpose is an input to the derivation of the key that encrypts a [delegation].
const delegationPurpose = "forwarded request with its kind of credential"

// delegationLifetime is how long a delegation is valid. It is generous because the members' clocks
// can differ.
const delegationLifetime = 5 * time.Minute

// credentialKind says which credential the caller of a forwarded request presented to the follower.
type credentialKind string

const (
	kindSession     credentialKind = "session"
	kindBearer      credentialKind = "bearer"
	kindCertificate credentialKind = "certificate"
	kindNone        credentialKind = "none"
)

// delegation accompanies a request that a follower forwards to the leader. It is encrypted like a
// cookie. It has the caller's credential but no role, so the leader must authenticate the caller
// against the leader's own state and files.
type delegation struct {
	Kind credentialKind `json:"kind,omitempty"`
	// Session refers to the credential, of whatever kind. Its expiry is the delegation's expiry.
	Session session `json:"session"`
	// WholeToken is the token of a pod or of a CLI session. For an access token, only the hash is
	// sent.
	WholeToken string `json:"podToken,omitempty"`
	Remote     string `json:"remote"`
	// Request ties the delegation to one method and URL.
	Request []byte `json:"request,omitempty"`
}

type delegationKey struct{}

// delegationOf returns nil unless another member forwarded the request.
func delegationOf(r *http.Request) *delegation {
	d, _ := r.Context().Value(delegationKey{}).(*delegation)
	return d
}

func requestDigest(r *http.Request) []byte {
	sum := sha256.Sum256([]byte(r.Method + " " + r.URL.RequestURI()))
	return sum[:]
}

// Delegate returns an encrypted text that describes the credential of a request. The request must
// have passed [Gate.Admit]. The member that receives the forwarded request passes the text to
// [Gate.Delegated].
func (g *Gate) Delegate(r *http.Request) (string, error) {
	d := g.describeCredential(r)
	d.Session.Expires = failpoint.Now().Add(delegationLifetime)
	d.Remote = remoteHost(r)
	d.Request = requestDigest(r)
	return g.cookies.encrypt(delegationPurpose, d)
}

// describeCredential chooses among the credentials of a request in the same order as
// [Gate.authenticate].
func (g *Gate) describeCredential(r *http.Request) delegation {
	if token, given := bearerToken(r); given {
		hash := sha256.Sum256([]byte(token))
		d := delegation{Kind: kindBearer, Session: session{TokenHash: hash[:]}}
		if podtoken.IsJWT(token) || g.isCommandLine(token) {
			d.WholeToken = token
		}
		return d
	}
	if s, valid := g.sessionOf(r); valid {
		return delegation{Kind: kindSession, Session: s}
	}
	if c := certificateOf(r); c != nil {
		return delegation{Kind: kindCertificate, Session: session{Certificate: certificateNamesOf(c)}}
	}
	return delegation{Kind: kindNone}
}

// Delegated returns a copy of a forwarded request whose only credential is the delegation in text.
// r must have the original method and URL. Delegated checks that the text is authentic, belongs to
// this request and has not expired. The request must still pass [Gate.Admit].
func (g *Gate) Delegated(r *http.Request, text string) (_ *http.Request, valid bool) {
	d := new(delegation)
	authentic := g.cookies.decrypt(delegationPurpose, text, d)
	forThisRequest := bytes.Equal(d.Request, requestDigest(r))
	if !authentic || !forThisRequest || !failpoint.Now().Before(d.Session.Expires) {
		return nil, false
	}
	r = r.Clone(context.WithValue(r.Context(), delegationKey{}, d))
	r.RemoteAddr = d.Remote
	r.TLS = nil
	r.Header.Del("Authorization")
	r.Header.Del("Cookie")
	return r, true
}

// authenticateDelegated identifies the original caller of a forwarded request.
func (g *Gate) authenticateDelegated(ctx context.Context, d *delegation, remote string, rule Rule) (Caller, error) {
	switch {
	case d.WholeToken != "":
		return g.authenticateToken(ctx, d.WholeToken, remote, rule)
	case d.Kind == kindSession, d.Kind == kindBearer, d.Kind == kindCertificate:
		caller, _, err := g.callerOfSession(ctx, d.Session, remote, rule)
		return caller, err
	}
	return Caller{}, g.noCredentials(remote)
}

// IsDelegated reports whether another member forwarded the request.
func IsDelegated(r *http.Request) bool { return delegationOf(r) != nil }
