package secrets

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/format"
)

// ErrCertificate is wrapped by errors about an existing Secret without a usable certificate.
var ErrCertificate = errors.New("invalid certificate")

const caField = "ca.crt"

// ensureCertificate checks the certificate if its Secret exists, and issues it otherwise. A CA is
// created only when a certificate must be issued, because operators may use their own CA.
func (s *secretStore) ensureCertificate(ctx context.Context, c certificate, all []certificate, now time.Time) error {
	secret, err := s.get(ctx, c.secret)
	if err != nil {
		return err
	}
	if secret != nil {
		return s.checkCertificate(secret, c.request, now)
	}
	authority, err := s.ensureAuthority(ctx, c, all, now)
	if errors.Is(err, ErrMissing) && !c.request.Server {
		// The nodes run without the admin's Secret, and operators move it away with its CA.
		s.print("skipped %s: its CA is not in Secret %s", c.secret, c.caSecret)
		return nil
	}
	if err != nil {
		return err
	}
	pair, err := authority.Issue(c.request, now)
	if err != nil {
		return fmt.Errorf("certificate for Secret %s: %w", c.secret, err)
	}
	defer clear(pair.Key)
	_, err = s.create(ctx, tlsSecret(c.secret, pair, authority.PEM()), "certificate for "+describeSubject(c.request))
	return err
}

// ensureAuthority returns the CA of a certificate. The CA has a Secret of its own, which no node
// can read. A missing one is created only while none of its certificates exists, because their
// holders would not trust a second CA. Otherwise the error wraps [ErrMissing].
func (s *secretStore) ensureAuthority(
	ctx context.Context, c certificate, all []certificate, now time.Time,
) (*pki.Authority, error) {
	// A concurrent run creates the CA before its certificates, so they are read in the other order.
	issued, err := s.firstIssuedBy(ctx, c.caSecret, all)
	if err != nil {
		return nil, err
	}
	secret, err := s.get(ctx, c.caSecret)
	switch {
	case err != nil:
		return nil, err
	case secret != nil:
		return authorityOf(secret)
	case issued != "":
		return nil, fmt.Errorf("%w: %s, which must issue %s: restore it from your copy. "+
			"Only if it is lost, delete Secret %s to create a new CA, which all callers must then get",
			ErrMissing, c.caSecret, c.secret, issued)
	}
	authority, pair, err := pki.NewAuthority(c.caName, nil, now, pki.AuthorityLifetime)
	if err != nil {
		return nil, fmt.Errorf("CA for Secret %s: %w", c.caSecret, err)
	}
	defer clear(pair.Key)
	secret, err = s.create(ctx, tlsSecret(c.caSecret, pair, authority.PEM()), c.caName)
	if err != nil {
		return nil, err
	}
	return authorityOf(secret)
}

// firstIssuedBy returns the name of an existing Secret with a certificate of this CA, or "".
func (s *secretStore) firstIssuedBy(ctx context.Context, caSecret string, all []certificate) (string, error) {
	for _, c := range all {
		if c.caSecret != caSecret {
			continue
		}
		secret, err := s.get(ctx, c.secret)
		if err != nil {
			return "", err
		}
		if secret != nil {
			return c.secret, nil
		}
	}
	return "", nil
}

func authorityOf(secret *corev1.Secret) (*pki.Authority, error) {
	authority, err := pki.ParseAuthority(pki.Pair{
		Certificate: secret.Data[corev1.TLSCertKey],
		Key:         secret.Data[corev1.TLSPrivateKeyKey],
	})
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", secret.Name, err)
	}
	return authority, nil
}

func tlsSecret(name string, pair pki.Pair, authority []byte) *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Type:       corev1.SecretTypeTLS,
		Data: map[string][]byte{
			corev1.TLSCertKey:       pair.Certificate,
			corev1.TLSPrivateKeyKey: append([]byte(nil), pair.Key...),
			caField:                 authority,
		},
	}
}

func describeSubject(r pki.Request) string {
	if len(r.Hosts) == 0 {
		return r.Name
	}
	return strings.Join(r.Hosts, ", ")
}

// checkCertificate prints a warning if a certificate expires soon or lacks a host name. It returns
// an error only if the nodes could not start with the Secret.
func (s *secretStore) checkCertificate(secret *corev1.Secret, r pki.Request, now time.Time) error {
	leaf, err := leafOf(secret)
	if err != nil {
		return err
	}
	s.print("kept %s: valid until %s", secret.Name, format.Time(leaf.NotAfter))
	if now.After(renewalTime(leaf)) {
		s.print("NOTE: %s expires soon or has expired: see Certificates in docs/start/kubernetes.md", secret.Name)
	}
	for _, host := range missingHosts(leaf, r) {
		s.print("NOTE: %s is not valid for %s", secret.Name, host)
	}
	return nil
}

func missingHosts(leaf *x509.Certificate, r pki.Request) []string {
	return slices.DeleteFunc(slices.Clone(r.Hosts), func(host string) bool { return leaf.VerifyHostname(host) == nil })
}

func leafOf(secret *corev1.Secret) (*x509.Certificate, error) {
	for _, key := range []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey, caField} {
		if len(secret.Data[key]) == 0 {
			return nil, fmt.Errorf("%w: Secret %s has no %s", ErrCertificate, secret.Name, key)
		}
	}
	block, _ := pem.Decode(secret.Data[corev1.TLSCertKey])
	if block == nil {
		return nil, fmt.Errorf("%w: Secret %s has no PEM data in %s", ErrCertificate, secret.Name, corev1.TLSCertKey)
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: Secret %s: %w", ErrCertificate, secret.Name, err)
	}
	return leaf, nil
}
