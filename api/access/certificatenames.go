package access

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/url"
	"time"
)

// certificateNames has the parts of a certificate that [CertificateRoles.Lookup] needs. A whole
// certificate may not fit into a cookie.
type certificateNames struct {
	SHA256        []byte    `json:"sha256"`
	Serial        *big.Int  `json:"serial"`
	NotBefore     time.Time `json:"notBefore,omitzero"`
	NotAfter      time.Time `json:"notAfter"`
	CommonName    string    `json:"cn"`
	Organizations []string  `json:"o,omitempty"`
	DNSNames      []string  `json:"dns,omitempty"`
	Emails        []string  `json:"email,omitempty"`
	URIs          []string  `json:"uri,omitempty"`
}

func certificateNamesOf(c *x509.Certificate) *certificateNames {
	sum := sha256.Sum256(c.Raw)
	n := &certificateNames{
		SHA256:        sum[:],
		Serial:        c.SerialNumber,
		NotBefore:     c.NotBefore,
		NotAfter:      c.NotAfter,
		CommonName:    c.Subject.CommonName,
		Organizations: c.Subject.Organization,
		DNSNames:      c.DNSNames,
		Emails:        c.EmailAddresses,
	}
	for _, u := range c.URIs {
		n.URIs = append(n.URIs, u.String())
	}
	return n
}

func (n *certificateNames) describes(c *x509.Certificate) bool {
	return c != nil && bytes.Equal(n.SHA256, certificateNamesOf(c).SHA256)
}

func (n *certificateNames) certificate() *x509.Certificate {
	c := &x509.Certificate{
		SerialNumber:   n.Serial,
		NotBefore:      n.NotBefore,
		NotAfter:       n.NotAfter,
		DNSNames:       n.DNSNames,
		EmailAddresses: n.Emails,
		Subject:        pkix.Name{CommonName: n.CommonName, Organization: n.Organizations},
	}
	for _, text := range n.URIs {
		if u, err := url.Parse(text); err == nil {
			c.URIs = append(c.URIs, u)
		}
	}
	return c
}
