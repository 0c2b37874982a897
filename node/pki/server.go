package pki

import (
	"crypto/tls"

	"github.com/keysteward/keysteward/node/failpoint"
)

// ServerConfig returns the configuration of an HTTPS server: TLS 1.3 (RFC 8446) and, with
// certificate authorities, optional client certificates. VerifiedChains of a request
// contains only verified ones. Session tickets are disabled, because they would admit
// clients of a certificate authority that was removed.
func (s *Source) ServerConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return s.serverConfig(), nil
		},
	}
}

func (s *Source) serverConfig() *tls.Config {
	m := s.Current()
	if c := s.server.Load(); c != nil {
		return c
	}
	c := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Time:                   failpoint.Now,
		Certificates:           []tls.Certificate{m.Certificate},
		NextProtos:             []string{"h2", "http/1.1"},
		SessionTicketsDisabled: true,
	}
	if m.Authorities != nil {
		c.ClientAuth = tls.VerifyClientCertIfGiven
		c.ClientCAs = m.Authorities
	}
	// Not cached if the files were replaced meanwhile.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current.Load() == m {
		s.server.Store(c)
	}
	return c
}
