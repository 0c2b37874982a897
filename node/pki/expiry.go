package pki

import (
	"crypto/x509"
	"slices"
	"time"
)

// Expiry returns when the first certificate of the port's own chain expires.
func (s *Source) Expiry() time.Time {
	return slices.MinFunc(s.current.Load().chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// Warning says why the certificates need an operator, empty if they do not.
func (s *Source) Warning() string {
	if code, detail := s.state(); code != codeFine {
		return detail
	}
	return ""
}
