package pki

import (
	"crypto/x509"
	"slices"
	"time"
)

// Expiry returns the earliest expiry time in the certificate chain that this node presents on the port that s serves.
func (s *Source) Expiry() time.Time {
	return slices.MinFunc(s.current.Load().chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// Warning says why the certificates need an operator's attention. It is empty if they do not.
func (s *Source) Warning() string {
	if code, detail := s.state(); code != codeValid {
		return detail
	}
	return ""
}
