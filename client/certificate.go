package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// ErrCertificate is wrapped by errors about a client certificate or its key.
var ErrCertificate = errors.New("unusable client certificate")

// checkCertificate finds errors that would make every connection fail.
func (c Config) checkCertificate(servers []*url.URL) error {
	cert := c.CertFile
	key := c.KeyFile
	switch {
	case cert == "" && key == "":
		return nil
	case cert == "" || key == "":
		return fmt.Errorf("%w: certificate and key must be given together", ErrCertificate)
	}
	for _, server := range servers {
		if server.Scheme != schemeHTTPS {
			return fmt.Errorf("%w: %s: client certificates need https", ErrServer, origin(server))
		}
	}
	_, err := readCertificate(cert, key)
	return err
}

// certificateReader returns a function that reads the client certificate for a handshake. While the
// file system hangs, the function returns the result of the previous read.
func (c Config) certificateReader() func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	type result struct {
		pair tls.Certificate
		err  error
	}
	var last atomic.Pointer[result]
	read := func() {
		pair, err := readCertificate(c.CertFile, c.KeyFile)
		last.Store(&result{pair, err})
	}
	read()
	checker := &reload.Checker{What: "client certificate", Log: c.Logger, Due: func() bool { return true }, Check: read}
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		checker.Refresh()
		r := last.Load()
		return &r.pair, r.err
	}
}

func readCertificate(cert, key string) (tls.Certificate, error) {
	pair, err := textfile.ReadKeyPair(cert, key)
	if err != nil {
		return pair, fmt.Errorf("%w: %s and %s: %w", ErrCertificate, cert, key, err)
	}
	return pair, nil
}
