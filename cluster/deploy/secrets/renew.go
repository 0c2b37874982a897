package secrets

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/format"
)

// Patcher is a [Client] that can also change Secrets.
type Patcher interface {
	Client
	// Patch returns a Conflict error if the patch names an outdated resource version.
	Patch(
		ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions,
	) (*corev1.Secret, error)
}

// Renew replaces each certificate that [Ensure] has created and that is in the last third of its
// lifetime, has expired, or lacks a host of the plan. The new certificate has a new key and the
// same CA. Renew never creates or deletes a Secret. If one renewal fails, it continues with the
// others. It needs permission to get the CAs' Secrets, and to get and patch the certificates'
// Secrets. It is idempotent.
func Renew(ctx context.Context, secrets Patcher, p Plan, now time.Time, output io.Writer) error {
	if err := p.Check(); err != nil {
		return err
	}
	list, err := p.certificates()
	if err != nil {
		return err
	}
	r := renewer{secretStore: &secretStore{secrets: secrets, output: output}, patcher: secrets, now: now}
	var errs []error
	for _, c := range list {
		if !slices.Contains(p.Given, c.secret) {
			errs = append(errs, r.renew(ctx, c))
		}
	}
	return errors.Join(errs...)
}

// renewer replaces certificates in existing Secrets.
type renewer struct {
	*secretStore

	patcher Patcher
	now     time.Time
}

func (r renewer) renew(ctx context.Context, c certificate) error {
	secret, err := r.get(ctx, c.secret)
	switch {
	case err != nil:
		return err
	case secret == nil: // An operator may have deleted the admin's Secret on purpose.
		r.print("skipped %s: it does not exist", c.secret)
		return nil
	case !isOurs(secret):
		r.print("skipped %s: another party created or manages it", c.secret)
		return nil
	}
	old, err := leafOf(secret)
	if err != nil {
		return err
	}
	// The CA is checked in every run, so that a lost CA is noticed long before a renewal needs it.
	authority, err := r.issuerOf(ctx, old, c)
	if err != nil {
		return err
	}
	due := renewalTime(old)
	early := r.now.Before(due)
	if early && len(missingHosts(old, c.request)) == 0 {
		r.print("kept %s: valid until %s, due for renewal at %s", c.secret, format.Time(old.NotAfter), format.Time(due))
		return nil
	}
	if end := authority.Certificate.NotAfter; !early && !end.After(old.NotAfter) {
		return fmt.Errorf(
			"%w: Secret %s cannot be renewed, because the CA in %s is valid only until %s: replace the CA",
			ErrCertificate, c.secret, c.caSecret, format.Time(end))
	}
	pair, err := authority.Issue(withHostsOf(old, c.request), r.now)
	if err != nil {
		return fmt.Errorf("certificate for Secret %s: %w", c.secret, err)
	}
	defer clear(pair.Key)
	return r.replace(ctx, secret, pair)
}

// isOurs reports whether [Ensure] has created the Secret and no other controller has taken it over.
// The labels alone do not show this, because cert-manager keeps them when it takes over a Secret.
func isOurs(secret *corev1.Secret) bool {
	takenOver := len(secret.OwnerReferences) > 0 || secret.Annotations["cert-manager.io/certificate-name"] != ""
	return !takenOver && ownLabels().AsSelector().Matches(labels.Set(secret.Labels))
}

func renewalTime(c *x509.Certificate) time.Time {
	lifetime := c.NotAfter.Sub(c.NotBefore) - pki.Backdated
	return c.NotAfter.Add(-lifetime / 3)
}

// issuerOf returns the CA that has signed a certificate. The nodes and their callers would not
// trust any other.
func (r renewer) issuerOf(ctx context.Context, leaf *x509.Certificate, c certificate) (*pki.Authority, error) {
	secret, err := r.get(ctx, c.caSecret)
	if err != nil {
		return nil, err
	}
	if secret == nil {
		return nil, fmt.Errorf(
			"%w: %s, which contains the CA of %s: restore it from your copy",
			ErrMissing,
			c.caSecret,
			c.secret,
		)
	}
	authority, err := authorityOf(secret)
	if err != nil {
		return nil, err
	}
	if leaf.CheckSignatureFrom(authority.Certificate) != nil {
		return nil, fmt.Errorf(
			"%w: the CA in %s did not issue the certificate in Secret %s: "+
				"restore the original CA, or renew the certificate yourself",
			ErrCertificate, c.caSecret, c.secret)
	}
	return authority, nil
}

// withHostsOf adds the hosts of a certificate to a request, because callers may rely on a name that
// the plan lacks.
func withHostsOf(old *x509.Certificate, r pki.Request) pki.Request {
	hosts := slices.Concat(r.Hosts, old.DNSNames)
	for _, ip := range old.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	slices.Sort(hosts)
	r.Hosts = slices.Compact(hosts)
	return r
}

// replace writes certificate and key in one request, which fails if the Secret has changed since it
// was read. The field ca.crt stays, because an operator may have added CAs to it.
func (r renewer) replace(ctx context.Context, old *corev1.Secret, pair pki.Pair) error {
	patch, err := json.Marshal(corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{ResourceVersion: old.ResourceVersion},
		Data:       map[string][]byte{corev1.TLSCertKey: pair.Certificate, corev1.TLSPrivateKeyKey: pair.Key},
	})
	if err != nil {
		return fmt.Errorf("update Secret %s: %w", old.Name, err)
	}
	defer clear(patch)
	if _, err := r.patcher.Patch(ctx, old.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return fmt.Errorf("update Secret %s: %w", old.Name, err)
	}
	r.print("renewed %s", old.Name)
	return nil
}
