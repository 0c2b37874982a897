package pki

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// Unsuitable returns an error if a certificate authority forbids a use that the port needs. [Open]
// accepts such files, because a cluster may have worked with them so far. A single node, for
// example, never connects to another node.
func (s *Source) Unsuitable() error { return s.current.Load().unsuitable }

// checkChainUsage checks the extended key usages of the certificate authorities, which limit all
// certificates below them.
func (m *Material) checkChainUsage(cfg Config, now time.Time) error {
	if cfg.Mutual {
		for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			if m.verifyChain(now, use) != nil {
				return forbiddenUse(cfg.Cert, use)
			}
		}
		return nil
	}
	for _, c := range withIssuers(m.chain[0], m.chain) {
		if !allowsUsage(c, x509.ExtKeyUsageServerAuth) {
			return forbiddenUse(cfg.Cert, x509.ExtKeyUsageServerAuth)
		}
	}
	allowsClients := func(c *x509.Certificate) bool { return allowsUsage(c, x509.ExtKeyUsageClientAuth) }
	if len(m.authorities) > 0 && !slices.ContainsFunc(m.authorities, allowsClients) {
		return forbiddenUse(cfg.CA, x509.ExtKeyUsageClientAuth)
	}
	return nil
}

func forbiddenUse(path string, use x509.ExtKeyUsage) error {
	return fmt.Errorf(
		"%w: a certificate authority in %s has an extended key usage that forbids %s certificates: use another "+
			"certificate authority",
		ErrFiles, path, useNames[use])
}

// Covers looks for a certificate authority of other whose certificates s would accept too, and
// returns it as covered. The result by is the authority of s that equals covered or has issued it,
// either directly or through any certificates in the files of s and other. Both results are nil if
// there is no such authority.
//
// Covers ignores validity periods, usages and path lengths, because a certificate authority can
// have a second certificate without those restrictions.
func (s *Source) Covers(other *Source) (covered, by *x509.Certificate) {
	mine := s.current.Load()
	theirs := other.current.Load()
	known := slices.Concat(mine.authorities, mine.chain, theirs.authorities, theirs.chain)
	for _, authority := range theirs.authorities {
		for _, issuer := range withIssuers(authority, known) {
			if slices.ContainsFunc(mine.authorities, issuer.Equal) {
				return authority, issuer
			}
		}
	}
	return nil, nil
}

// withIssuers returns c and all known certificates above it. Certificates with the same key count
// as one certificate authority, which was renewed or cross-signed.
func withIssuers(c *x509.Certificate, known []*x509.Certificate) []*x509.Certificate {
	found := []*x509.Certificate{c}
	for i := 0; i < len(found); i++ { // The loop appends to found.
		for _, candidate := range known {
			if slices.ContainsFunc(found, candidate.Equal) {
				continue
			}
			sameKey := bytes.Equal(candidate.RawSubjectPublicKeyInfo, found[i].RawSubjectPublicKeyInfo)
			if sameKey || hasIssued(candidate, found[i]) {
				found = append(found, candidate)
			}
		}
	}
	return found
}

func hasIssued(issuer, c *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(issuer) == nil
}
