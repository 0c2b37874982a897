package certificate

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// These errors say why a signer's response is not the requested certificate. Every error of [Check]
// wraps one of them.
var (
	ErrEmpty          = errors.New("the certificate is empty")
	ErrTooLarge       = errors.New("the certificate is too large")
	ErrNotPEM         = errors.New("the certificate is not in PEM")
	ErrUnreadable     = errors.New("cannot parse the certificate")
	ErrOtherKey       = errors.New("the certificate is for another key")
	ErrOtherName      = errors.New("the certificate is for another name")
	ErrOrganization   = errors.New("the certificate has an organization, which is a group in Kubernetes")
	ErrAuthority      = errors.New("the certificate is a CA certificate")
	ErrUsage          = errors.New("the certificate does not allow client authentication")
	ErrNotYetValid    = errors.New("the certificate is not valid yet")
	ErrExpired        = errors.New("the certificate has expired")
	ErrOtherAuthority = errors.New("the certificate was not issued by the cluster's CA")
)

const (
	// Skew is how far the signer's clock may be ahead of ours.
	Skew = 5 * time.Minute
	// MaxChain is the maximum size of a PEM-encoded certificate together with its chain, in bytes.
	MaxChain = 64 << 10
	// maxChainLength is the maximum number of certificates in a chain.
	maxChainLength = 10

	certificateBlock = "CERTIFICATE"
)

// Issued holds the certificate that a signer returned, and the values that the certificate is
// checked against.
type Issued struct {
	// PEM is the certificate, optionally followed by intermediate certificates.
	PEM []byte
	// SPKI is the requested public key (SubjectPublicKeyInfo, DER), and CommonName is the requested
	// name.
	SPKI       []byte
	CommonName string
	// Authority has the accepted CA certificates in PEM. It is empty if they are unknown. The
	// certificate must be valid at Now.
	Authority []byte
	Now       time.Time
}

// Leaf is a checked certificate.
type Leaf struct {
	// PEM is the certificate with its chain, without other content.
	PEM []byte
	// Serial is the serial number in hexadecimal.
	Serial              string
	NotBefore, NotAfter time.Time // Both times are in UTC.
}

// Check returns an error unless an issued certificate may be stored and served. The certificate
// must have the requested key, exactly the requested common name and no organization. It must allow
// client authentication, and must not be a CA certificate. It must be valid at i.Now, although its
// validity may begin up to [Skew] later. Finally, it must chain to i.Authority. Errors wrap one of
// the variables above.
//
// A cluster may use different CAs for client certificates and for its server certificate, and its
// kubeconfig contains only the server's CA. So Check verifies the chain last, and returns the leaf
// even if the error is [ErrOtherAuthority]. In that case all other checks have passed, and the
// caller decides whether to accept the certificate.
func Check(i Issued) (Leaf, error) {
	chain, err := parseChain(i.PEM)
	if err != nil {
		return Leaf{}, err
	}
	if err := checkLeaf(i, chain[0]); err != nil {
		return Leaf{}, err
	}
	leaf := Leaf{
		Serial:    chain[0].SerialNumber.Text(16),
		NotBefore: chain[0].NotBefore.UTC(), NotAfter: chain[0].NotAfter.UTC(),
	}
	for _, link := range chain {
		leaf.PEM = append(leaf.PEM, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: link.Raw})...)
	}
	return leaf, checkChain(i, chain)
}

func parseChain(text []byte) ([]*x509.Certificate, error) {
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return nil, ErrEmpty
	case len(text) > MaxChain:
		return nil, fmt.Errorf("%w: %d bytes, maximum %d", ErrTooLarge, len(text), MaxChain)
	}
	var chain []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != certificateBlock {
			return nil, fmt.Errorf("%w: unexpected block %.64q", ErrNotPEM, block.Type)
		}
		link, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
		}
		chain = append(chain, link)
		if len(chain) > maxChainLength {
			return nil, fmt.Errorf("%w: more than %d certificates", ErrTooLarge, maxChainLength)
		}
	}
	if len(chain) == 0 {
		return nil, ErrNotPEM
	}
	return chain, nil
}

func checkLeaf(i Issued, leaf *x509.Certificate) error {
	names := leaf.Subject.Names
	switch {
	case !bytes.Equal(leaf.RawSubjectPublicKeyInfo, i.SPKI):
		return ErrOtherKey
	case len(leaf.Subject.Organization) > 0:
		return fmt.Errorf("%w: %.128q", ErrOrganization, leaf.Subject.Organization[0])
	case leaf.Subject.CommonName != i.CommonName || i.CommonName == "":
		return fmt.Errorf("%w: %.80q, not %.80q", ErrOtherName, leaf.Subject.CommonName, i.CommonName)
	case len(names) != 1 || !names[0].Type.Equal(oidCommonName):
		return fmt.Errorf("%w: the subject has %d attributes instead of only a common name", ErrOtherName, len(names))
	case leaf.IsCA:
		return ErrAuthority
	case !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth):
		return fmt.Errorf("%w: extended key usage lacks client auth", ErrUsage)
	case leaf.KeyUsage != 0 && leaf.KeyUsage&x509.KeyUsageDigitalSignature == 0:
		return fmt.Errorf("%w: key usage lacks digital signature", ErrUsage)
	case !i.Now.Before(leaf.NotAfter):
		return fmt.Errorf("%w at %s", ErrExpired, leaf.NotAfter.UTC().Format(time.RFC3339))
	case leaf.NotBefore.After(i.Now.Add(Skew)):
		return fmt.Errorf("%w before %s", ErrNotYetValid, leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

func checkChain(i Issued, chain []*x509.Certificate) error {
	if len(i.Authority) == 0 {
		return nil
	}
	roots := x509.NewCertPool()
	intermediates := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(i.Authority) {
		return fmt.Errorf("%w: cannot parse the CA", ErrOtherAuthority)
	}
	for _, link := range chain[1:] {
		intermediates.AddCert(link)
	}
	now := i.Now
	if now.Before(chain[0].NotBefore) {
		now = chain[0].NotBefore // checkLeaf has verified that NotBefore is at most Skew ahead.
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return fmt.Errorf("%w: %s", ErrOtherAuthority, printable(err.Error()))
	}
	return nil
}
