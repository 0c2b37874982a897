package textfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// PEM converts the content of a certificate or key file to the form that package pem expects, and
// returns it in a new slice. Comments between the blocks can be in any code page (RFC 7468). Errors
// wrap ErrEncoding.
func PEM(raw []byte) ([]byte, error) {
	text, err := Document(raw)
	defer clear(text)
	switch {
	case err == nil:
	case bytes.Contains(raw, []byte("-----BEGIN ")):
		text = raw
	case raw[0] == 0x30:
		// An ASN.1 sequence begins with this byte.
		return nil, fmt.Errorf("%w: perhaps it is DER or PKCS #12: convert it to PEM with openssl", ErrEncoding)
	default:
		return nil, err
	}
	// Remove all byte-order marks. Concatenated files can have one before each block, and package
	// pem would skip those blocks.
	return bytes.ReplaceAll(text, []byte(Mark), nil), nil
}

// ReadPEM reads a file of at most MaxDocument bytes and decodes it with [PEM]. Errors name the
// file.
func ReadPEM(name string) ([]byte, error) { return readWith(name, PEM) }

// ReadAuthorities reads the certificate authorities in a PEM file, which must contain at least one
// certificate.
func ReadAuthorities(name string) (*x509.CertPool, error) {
	text, err := ReadPEM(name)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no PEM certificate", name)
	}
	return pool, nil
}

// ReadKeyPair loads a certificate and its private key from PEM files, in any encoding that [PEM]
// accepts.
func ReadKeyPair(certificateFile, keyFile string) (tls.Certificate, error) {
	certificate, err := ReadPEM(certificateFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	defer clear(key)
	return tls.X509KeyPair(certificate, key)
}
