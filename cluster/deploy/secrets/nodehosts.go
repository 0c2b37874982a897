package secrets

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/keysteward/keysteward/client/pki"
)

// AddNodeHosts renews each node certificate that lacks a name in Plan.Hosts, for example after a
// change of the cluster domain. A node cannot start with a certificate that lacks its name, so the
// renewal cannot wait for the next run of [Renew]. AddNodeHosts follows the same rules as Renew. If
// the CA or the permission to patch is missing, it only prints a note. It is idempotent.
func AddNodeHosts(ctx context.Context, secrets Patcher, p Plan, now time.Time, output io.Writer) error {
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
		if c.request.Server && !slices.Contains(p.Given, c.secret) {
			errs = append(errs, r.addHosts(ctx, c, p.Hosts))
		}
	}
	return errors.Join(errs...)
}

func (r renewer) addHosts(ctx context.Context, c certificate, hosts []string) error {
	secret, err := r.get(ctx, c.secret)
	if err != nil {
		return err
	}
	if secret == nil {
		return nil
	}
	leaf, err := leafOf(secret)
	if err != nil {
		return err
	}
	if len(missingHosts(leaf, pki.Request{Hosts: hosts})) == 0 {
		return nil
	}
	err = r.renew(ctx, c)
	if apierrors.IsForbidden(err) || errors.Is(err, ErrMissing) || errors.Is(err, ErrCertificate) {
		r.print("NOTE: cannot add the nodes' names to %s (%v): see Certificates in docs/start/kubernetes.md",
			c.secret, err)
		return nil
	}
	return err
}
