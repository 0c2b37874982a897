package access

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/http"
	"net/url"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
)

const (
	delegationPurpose = "forwarded request"
	// delegationLife is how long a delegation is valid. It is generous because the members' clocks can differ.
	delegationLife = 5 * time.Minute
)

// delegation accompanies a request that a follower forwards to the leader, and tells the leader who the original caller is.
// It is encrypted like a cookie.
type delegation struct {
	Session session `json:"session"`
	Remote  string  `json:"remote"`
}

type delegationKey struct{}

// Delegate returns an encrypted text that describes the credential of a request. The request must have passed [Gate.Admit].
// The member that receives the forwarded request passes the text to [Gate.Delegated].
func (g *Gate) Delegate(r *http.Request) (string, error) {
	s, valid := g.sessionOf(r)
	if !valid {
		token, _ := bearer(r)
		s, _ = sessionFor(r, token)
	}
	s.Expires = failpoint.Now().Add(delegationLife)
	return g.cookies.encrypt(delegationPurpose, delegation{Session: s, Remote: remoteOf(r)})
}

// Delegated attaches the original caller's credential and address to a forwarded request. It only checks that the text is
// authentic and has not expired: the request must still pass [Gate.Admit].
func (g *Gate) Delegated(r *http.Request, text string) (_ *http.Request, valid bool) {
	var d delegation
	if !g.cookies.decrypt(delegationPurpose, text, &d) || !failpoint.Now().Before(d.Session.Expires) {
		return nil, false
	}
	r = r.WithContext(context.WithValue(r.Context(), delegationKey{}, d))
	r.RemoteAddr = d.Remote
	return r, true
}

// IsDelegated reports whether another member forwarded the request.
func IsDelegated(r *http.Request) bool { return r.Context().Value(delegationKey{}) != nil }

// certificateNames has the parts of a certificate that [CertificateRoles.Lookup] needs. A whole certificate may not fit into
// a cookie.
type certificateNames struct {
	SHA256        []byte    `json:"sha256"`
	Serial        *big.Int  `json:"serial"`
	NotAfter      time.Time `json:"notAfter"`
	CommonName    string    `json:"cn"`
	Organizations []string  `json:"o,omitempty"`
	DNSNames      []string  `json:"dns,omitempty"`
	Emails        []string  `json:"email,omitempty"`
	URIs          []string  `json:"uri,omitempty"`
}

func namesOf(c *x509.Certificate) *certificateNames {
	sum := sha256.Sum256(c.Raw)
	n := &certificateNames{
		SHA256: sum[:], Serial: c.SerialNumber, NotAfter: c.NotAfter, CommonName: c.Subject.CommonName,
		Organizations: c.Subject.Organization, DNSNames: c.DNSNames, Emails: c.EmailAddresses,
	}
	for _, u := range c.URIs {
		n.URIs = append(n.URIs, u.String())
	}
	return n
}

func (n *certificateNames) describes(c *x509.Certificate) bool {
	return c != nil && bytes.Equal(n.SHA256, namesOf(c).SHA256)
}

func (n *certificateNames) certificate() *x509.Certificate {
	c := &x509.Certificate{
		SerialNumber: n.Serial, NotAfter: n.NotAfter, DNSNames: n.DNSNames, EmailAddresses: n.Emails,
		Subject: pkix.Name{CommonName: n.CommonName, Organization: n.Organizations},
	}
	for _, text := range n.URIs {
		if u, err := url.Parse(text); err == nil {
			c.URIs = append(c.URIs, u)
		}
	}
	return c
}
