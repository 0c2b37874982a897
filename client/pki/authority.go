package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"time"
)

// Backdated is how far in the past a new certificate's validity begins, so that hosts with a slow
// clock accept it.
const Backdated = time.Hour

// ErrAuthority is wrapped by errors about an unusable CA.
var ErrAuthority = errors.New("certificate authority")

// Authority is a CA with its key.
type Authority struct {
	Certificate *x509.Certificate
	key         crypto.Signer
}

// Pair is a certificate and its private key, both in PEM.
type Pair struct {
	Certificate []byte
	Key         Key
}

// Request describes a certificate.
type Request struct {
	// Name and Organization are the subject's CN and O; Organization may be empty.
	Name, Organization string
	// Hosts are DNS names and IP addresses.
	Hosts []string
	// Server and Client are the allowed uses.
	Server, Client bool
	// Lifetime is how long the certificate is valid. It is shortened if the CA expires earlier.
	Lifetime time.Duration
}

// NewAuthority creates a CA. If domains is not empty, name constraints (RFC 5280, 4.2.1.10)
// restrict the CA to these domains, localhost and loopback addresses.
func NewAuthority(name string, domains []string, now time.Time, lifetime time.Duration) (*Authority, Pair, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{Organization: []string{"Keysteward"}, CommonName: name},
		NotBefore:             now.Add(-Backdated),
		NotAfter:              now.Add(lifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	if len(domains) > 0 {
		template.PermittedDNSDomainsCritical = true
		template.PermittedDNSDomains = append([]string{"localhost"}, domains...)
		template.PermittedIPRanges = []*net.IPNet{
			{IP: net.IPv4(127, 0, 0, 0).To4(), Mask: net.CIDRMask(8, 32)},
			{IP: net.IPv6loopback, Mask: net.CIDRMask(128, 128)},
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, Pair{}, fmt.Errorf("%w: %w", ErrAuthority, err)
	}
	pair, err := sign(template, template, key, key)
	if err != nil {
		return nil, Pair{}, err
	}
	a, err := ParseAuthority(pair)
	return a, pair, err
}

// ParseAuthority parses a CA's certificate and key. Errors wrap [ErrAuthority].
func ParseAuthority(p Pair) (*Authority, error) {
	pair, err := tls.X509KeyPair(p.Certificate, p.Key)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAuthority, err)
	}
	c := pair.Leaf
	key, ok := pair.PrivateKey.(crypto.Signer)
	if !c.IsCA || !ok || len(pair.Certificate) != 1 {
		return nil, fmt.Errorf("%w: %s is not a CA certificate", ErrAuthority, c.Subject)
	}
	return &Authority{Certificate: c, key: key}, nil
}

// Issue creates a certificate and its key. The error wraps [ErrName] for an invalid host, and
// [ErrAuthority] if the CA has expired.
func (a *Authority) Issue(r Request, now time.Time) (Pair, error) {
	for _, host := range r.Hosts {
		if err := checkHost(host); err != nil {
			return Pair{}, err
		}
	}
	until := now.Add(r.Lifetime)
	if until.After(a.Certificate.NotAfter) {
		until = a.Certificate.NotAfter
	}
	if !until.After(now) {
		return Pair{}, fmt.Errorf("%w: %s expired at %s: create a new CA and replace all certificates",
			ErrAuthority, a.Certificate.Subject.CommonName, a.Certificate.NotAfter.UTC().Format(time.RFC3339))
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: r.Name},
		NotBefore: now.Add(-Backdated), NotAfter: until,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	if r.Organization != "" {
		template.Subject.Organization = []string{r.Organization}
	}
	if r.Server {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	if r.Client {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("certificate for %s: %w", r.Name, err)
	}
	pair, err := sign(template, a.Certificate, key, a.key)
	if err != nil {
		return Pair{}, err
	}
	return pair, a.verify(pair, now)
}

// verify verifies a new certificate, including name constraints.
func (a *Authority) verify(p Pair, now time.Time) error {
	pair, err := tls.X509KeyPair(p.Certificate, p.Key)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAuthority, err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(a.Certificate)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{
		Roots:       roots,
		CurrentTime: now,
		KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		return fmt.Errorf("%w: %s cannot issue a valid certificate for %s: %w",
			ErrAuthority, a.Certificate.Subject.CommonName, pair.Leaf.Subject.CommonName, err)
	}
	return nil
}

func sign(template, parent *x509.Certificate, key *ecdsa.PrivateKey, issuer crypto.Signer) (Pair, error) {
	var err error
	template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return Pair{}, fmt.Errorf("certificate for %s: %w", template.Subject, err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, issuer)
	if err != nil {
		return Pair{}, fmt.Errorf("certificate for %s: %w", template.Subject, err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("key for %s: %w", template.Subject, err)
	}
	defer clear(secret)
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}),
	}, nil
}

// PEM returns the CA's certificate.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate.Raw})
}

// Key is a PKCS #8 private key in PEM. It prints as "[redacted]".
type Key []byte

const redaction = "[redacted]"

// String returns "[redacted]".
func (Key) String() string { return redaction }

// Format writes "[redacted]" whatever the verb.
func (Key) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, redaction) }

// LogValue returns "[redacted]" to log/slog.
func (Key) LogValue() slog.Value { return slog.StringValue(redaction) }

// MarshalText returns "[redacted]" to text encoders, JSON among them.
func (Key) MarshalText() ([]byte, error) { return []byte(redaction), nil }
