package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"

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

func readCertificate(cert, key string) (tls.Certificate, error) {
	pair, err := textfile.ReadKeyPair(cert, key)
	if err != nil {
		return pair, fmt.Errorf("%w: %s and %s: %w", ErrCertificate, cert, key, err)
	}
	return pair, nil
}
