// Package pkitest creates certificates for tests, including invalid ones.
package pkitest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/pki"
)

// Authority is a certificate authority that lives for one test.
type Authority struct {
	Certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	// chain has this authority and its issuers in PEM, without the root.
	chain []byte
}

// Change modifies a certificate.
type Change func(*x509.Certificate)

// Expired sets the expiry of a certificate to an hour ago.
func Expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }

// Early makes a certificate valid only from an hour in the future.
func Early(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }

// Until sets the expiry.
func Until(end time.Time) Change { return func(c *x509.Certificate) { c.NotAfter = end } }

// Uses sets the extended key usages.
func Uses(uses ...x509.ExtKeyUsage) Change {
	return func(c *x509.Certificate) { c.ExtKeyUsage = uses }
}

// Named sets the subject.
func Named(name string, organizations ...string) Change {
	return func(c *x509.Certificate) { c.Subject = pkix.Name{CommonName: name, Organization: organizations} }
}

// NewAuthority creates a certificate authority.
func NewAuthority(t testing.TB, name string, changes ...Change) *Authority {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: serial(t), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(1000 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	for _, change := range changes {
		change(template)
	}
	key := newKey(t)
	return &Authority{Certificate: sign(t, template, template, key, key), key: key}
}

// Intermediate creates a certificate authority below this one. Its certificates come with their
// chain.
func (a *Authority) Intermediate(t testing.TB, name string, changes ...Change) *Authority {
	t.Helper()
	return a.CrossSign(t, NewAuthority(t, name, changes...))
}

// CrossSign returns the other certificate authority with a second certificate, which the receiver
// has issued.
func (a *Authority) CrossSign(t testing.TB, other *Authority) *Authority {
	t.Helper()
	signed := &Authority{Certificate: sign(t, other.Certificate, a.Certificate, other.key, a.key), key: other.key}
	signed.chain = append(signed.PEM(), a.chain...)
	return signed
}

// PEM returns the authority's certificate.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate.Raw})
}

// Pool returns a certificate pool that contains only this authority.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.Certificate)
	return pool
}

// Issue creates a certificate for the given host names and IP addresses. It is valid for servers
// and clients for 500 hours.
func (a *Authority) Issue(t testing.TB, hosts []string, changes ...Change) (certificate, key []byte) {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: serial(t),
		Subject:      pkix.Name{CommonName: "test"},
		NotBefore:    time.Now().Add(-2 * time.Hour),
		NotAfter:     time.Now().Add(500 * time.Hour),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	for _, change := range changes {
		change(template)
	}
	secret := newKey(t)
	c := sign(t, template, a.Certificate, secret, a.key)
	der, err := x509.MarshalPKCS8PrivateKey(secret)
	require.NoError(t, err)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}), a.chain...),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// Pair returns the result of Issue as a tls.Certificate.
func (a *Authority) Pair(t testing.TB, hosts []string, changes ...Change) tls.Certificate {
	t.Helper()
	pair, err := tls.X509KeyPair(a.Issue(t, hosts, changes...))
	require.NoError(t, err)
	return pair
}

// Write writes a certificate, its key and the authority's certificate into a folder.
func (a *Authority) Write(t testing.TB, dir string, hosts []string, changes ...Change) pki.Files {
	t.Helper()
	files := pki.Files{
		Cert: filepath.Join(dir, "tls.crt"),
		Key:  filepath.Join(dir, "tls.key"),
		CA:   filepath.Join(dir, "ca.crt"),
	}
	certificate, key := a.Issue(t, hosts, changes...)
	Replace(t, files.Cert, certificate)
	Replace(t, files.Key, key)
	Replace(t, files.CA, a.PEM())
	return files
}

// Replace replaces a file atomically, with mode 0600.
func Replace(t testing.TB, path string, content []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(path+".new", content, 0o600))
	require.NoError(t, os.Rename(path+".new", path))
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return key
}

func serial(t testing.TB) *big.Int {
	t.Helper()
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	require.NoError(t, err)
	return n
}

func sign(t testing.TB, template, parent *x509.Certificate, key, issuerKey *ecdsa.PrivateKey) *x509.Certificate {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, issuerKey)
	require.NoError(t, err)
	c, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return c
}

// SignRequest returns a client certificate in PEM for the request's subject and key. It is valid
// for an hour.
func (a *Authority) SignRequest(t testing.TB, request *x509.CertificateRequest) []byte {
	t.Helper()
	require.NoError(t, request.CheckSignature())
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial(t), Subject: request.Subject, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-5 * time.Minute), NotAfter: time.Now().Add(time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, a.Certificate, request.PublicKey, a.key)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
