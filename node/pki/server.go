package pki

import (
	"crypto/tls"

	"github.com/keysteward/keysteward/node/failpoint"
)

// ServerConfig returns the configuration of an HTTPS server with TLS 1.3 (RFC 8446). If the source
// has certificate authorities, clients may present a certificate, which is then verified. Session
// tickets are disabled, because a client could use one to connect after its certificate authority
// was removed.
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
	// Do not cache the configuration if the files were replaced in the meantime.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current.Load() == m {
		s.server.Store(c)
	}
	return c
}
