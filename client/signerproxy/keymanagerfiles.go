package signerproxy

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/textfile"
)

const maxTokenFile = 64 << 10

// ReadKeymanagerToken reads the token file of a validator client. If the file has two lines, the
// second is the token: Prysm before v5.0.4 wrote a secret into the first. Errors never contain the
// token.
func ReadKeymanagerToken(file string) (client.Token, error) {
	raw, err := textfile.ReadUpTo(file, maxTokenFile)
	if err != nil {
		return "", err
	}
	text, err := textfile.Document(raw)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	var token string
	lines := 0
	for line := range strings.Lines(string(text)) {
		if line := strings.TrimSpace(line); line != "" {
			token = line
			lines++
		}
	}
	switch {
	case lines == 0:
		return "", fmt.Errorf("%s is empty", file)
	case lines > 2:
		return "", fmt.Errorf("%s has %d lines: expected only the token, or Prysm's secret and then the token",
			file, lines)
	}
	if i := strings.IndexFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }); i >= 0 {
		return "", fmt.Errorf("%s: character %d of the token is a space or not printable ASCII", file, i+1)
	}
	return client.Token(token), nil
}

// trustOnly returns a TLS configuration that trusts the certificates in a file. It reads the file
// again for each connection, so that a certificate can be renewed.
func trustOnly(file, host string) (*tls.Config, error) {
	if _, err := readCertificates(file); err != nil {
		return nil, err
	}
	return &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection replaces the standard check
		VerifyConnection:   func(c tls.ConnectionState) error { return verifyChain(c.PeerCertificates, file, host) },
	}, nil
}

// verifyChain checks a server's certificate chain against the trusted certificates in file. The
// server's certificate must be valid for host and issued by a CA in the file, or else be in the
// file itself. In the second case its names and dates are ignored, because Teku uses a self-signed
// certificate from keytool, which by default has no host name and expires after 90 days.
func verifyChain(chain []*x509.Certificate, file, host string) error {
	trusted, err := readCertificates(file)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(trusted, chain[0].Equal) {
		return nil
	}
	_, err = chain[0].Verify(x509.VerifyOptions{
		DNSName:       host,
		Roots:         certPoolOf(trusted),
		Intermediates: certPoolOf(chain[1:]),
	})
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

func certPoolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return pool
}

// readCertificates reads a file in PEM, or in DER, which keytool exports by default.
func readCertificates(file string) ([]*x509.Certificate, error) {
	raw, err := textfile.ReadUpTo(file, textfile.MaxDocument)
	if err != nil {
		return nil, fmt.Errorf("read the keymanager CA file: %w", err)
	}
	certificates, _ := x509.ParseCertificates(raw)
	if len(certificates) > 0 {
		return certificates, nil
	}
	text, _ := textfile.PEM(raw) // A file that is not text gets the error below.
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("the keymanager CA file %s has an invalid certificate: %w", file, err)
		}
		certificates = append(certificates, certificate)
	}
	if len(certificates) == 0 {
		return nil, fmt.Errorf("the keymanager CA file %s has no certificate in PEM or DER: if it is a keystore, "+
			"export the certificate with keytool -exportcert", file)
	}
	return certificates, nil
}
