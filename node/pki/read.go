package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// ErrFiles is wrapped by all errors about certificate files.
var ErrFiles = errors.New("certificate files")

const (
	worldAccess  = 0o007
	maxFileBytes = 1 << 20
)

// Files are the paths of PEM files.
type Files struct {
	// Cert contains the node's certificate, followed by any intermediate certificates.
	Cert string
	// Key contains the certificate's private key. Only the owner and the group may have access to
	// it.
	Key string
	// CA contains the certificate authorities that are trusted to issue the certificates of TLS
	// peers. The path may be empty.
	CA string
}

// Material is the parsed content of the certificate files from one read. It is immutable.
type Material struct {
	// Certificate is the node's certificate. Its Leaf field is set.
	Certificate tls.Certificate
	// Authorities is used to verify the certificates of TLS peers. It is nil if there is no CA
	// file.
	Authorities *x509.CertPool

	// chain is the parsed chain of Certificate, with the leaf first.
	chain       []*x509.Certificate
	authorities []*x509.Certificate
	// unsuitable is the result of [Source.Unsuitable].
	unsuitable error
}

// read reads the files and checks that the certificate matches the private key.
func (f Files) read() (*Material, error) {
	certificate, err := readFile(f.Cert, 0)
	if err != nil {
		return nil, err
	}
	key, err := readFile(f.Key, worldAccess)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	m := &Material{}
	m.Certificate, err = tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("%w: %s and %s: %w", ErrFiles, f.Cert, f.Key, err)
	}
	for _, der := range m.Certificate.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrFiles, f.Cert, err)
		}
		m.chain = append(m.chain, c)
	}
	m.Certificate.Leaf = m.chain[0]
	if f.CA == "" {
		return m, nil
	}
	bundle, err := readFile(f.CA, 0)
	if err != nil {
		return nil, err
	}
	m.authorities, err = parseBundle(bundle)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrFiles, f.CA, err)
	}
	m.Authorities = x509.NewCertPool()
	for _, c := range m.authorities {
		m.Authorities.AddCert(c)
	}
	return m, nil
}

// parseBundle reads certificates. A bundle with any invalid part is rejected as a whole.
func parseBundle(text []byte) ([]*x509.Certificate, error) {
	var list []*x509.Certificate
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			break
		}
		text = rest
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("unexpected PEM block %q", block.Type)
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(list)+1, err)
		}
		if !c.IsCA {
			return nil, fmt.Errorf("certificate %d (%s) is not a certificate authority", len(list)+1, c.Subject)
		}
		list = append(list, c)
	}
	hasBrokenBlock := len(bytes.TrimSpace(text)) > 0 && bytes.Contains(text, []byte("-----BEGIN"))
	if len(list) == 0 || hasBrokenBlock {
		return nil, errors.New("missing or invalid PEM certificate")
	}
	return list, nil
}

// readFile reads a small regular file whose mode has none of the forbidden bits.
func readFile(path string, forbidden os.FileMode) ([]byte, error) {
	// O_NONBLOCK keeps the call from blocking if the path is a named pipe.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFiles, err)
	}
	defer file.Close()
	info, err := file.Stat()
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrFiles, err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%w: %s is not a regular file", ErrFiles, path)
	case info.Mode().Perm()&forbidden != 0:
		return nil, fmt.Errorf("%w: %s: mode %v is accessible to all users (chmod o= %s)",
			ErrFiles, path, info.Mode().Perm(), path)
	case info.Size() > maxFileBytes:
		return nil, fmt.Errorf("%w: %s has more than %d bytes", ErrFiles, path, maxFileBytes)
	}
	content, err := io.ReadAll(io.LimitReader(file, maxFileBytes))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrFiles, path, err)
	}
	defer clear(content)
	text, err := textfile.PEM(content)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrFiles, path, err)
	}
	return text, nil
}

// observe records the metadata of the files, in order to detect changes. It must be called before
// read, so that a change during the read is noticed later.
func (f Files) observe() *reload.Files {
	seen := new(reload.Files)
	seen.Add(f.Cert, f.Key, f.CA)
	return seen
}

func (m *Material) equal(other *Material) bool {
	return slices.EqualFunc(m.chain, other.chain, (*x509.Certificate).Equal) &&
		slices.EqualFunc(m.authorities, other.authorities, (*x509.Certificate).Equal)
}
