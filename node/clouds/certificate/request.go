package certificate

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
)

// requestBlock is the PEM type of a request (RFC 7468).
const requestBlock = "CERTIFICATE REQUEST"

// ErrRequest is wrapped by errors of [CheckRequest]. It means that the request must not be signed.
var ErrRequest = errors.New("unexpected certificate request")

// oidCommonName is the attribute commonName (X.520).
var oidCommonName = asn1.ObjectIdentifier{2, 5, 4, 3}

// Request returns a DER-encoded PKCS#10 request (RFC 2986) that is signed by the key. The request
// contains a common name, but no other names and no extensions. In particular it has no
// organization, which Kubernetes would treat as a group. After Key.Zero, the error wraps
// [ErrZeroed].
func Request(key Key, commonName string) ([]byte, error) {
	signer, err := key.signer()
	if err != nil {
		return nil, err
	}
	template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: commonName}}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, signer)
	if err != nil {
		return nil, fmt.Errorf("sign certificate request: %w", err)
	}
	return der, nil
}

// RequestPEM returns a request in the form that Kubernetes requires. The result is deterministic.
func RequestPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: requestBlock, Bytes: der})
}

// CheckRequest returns an error unless a DER-encoded request has a valid signature and contains
// exactly this common name and this public key (SubjectPublicKeyInfo, DER). The error wraps
// [ErrRequest].
func CheckRequest(der []byte, commonName string, spki []byte) error {
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return fmt.Errorf("%w: cannot parse it: %w", ErrRequest, err)
	}
	switch names := request.Subject.Names; {
	case request.CheckSignature() != nil:
		return fmt.Errorf("%w: invalid signature", ErrRequest)
	case len(request.Subject.Organization) > 0:
		return fmt.Errorf("%w: requests an organization, which is a group in Kubernetes", ErrRequest)
	case len(names) != 1 || !names[0].Type.Equal(oidCommonName):
		return fmt.Errorf("%w: the subject is not a single common name", ErrRequest)
	case request.Subject.CommonName != commonName:
		return fmt.Errorf("%w: common name is %.80q, not %.80q", ErrRequest, request.Subject.CommonName, commonName)
	case len(request.Extensions) > 0:
		return fmt.Errorf("%w: requests other names or extensions", ErrRequest)
	case !bytes.Equal(request.RawSubjectPublicKeyInfo, spki):
		return fmt.Errorf("%w: for another key", ErrRequest)
	}
	return nil
}
