package clouds

import (
	"context"
	"errors"
	"fmt"
	"time"

	certificates "k8s.io/api/certificates/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/tracing"
)

// store checks and records an issued certificate.
func (r *csrTask) store(ctx context.Context, got *certificates.CertificateSigningRequest) error {
	authority := []byte(r.worker.registration().GetAuthority())
	leaf, err := certificate.Check(certificate.Issued{
		PEM: got.Status.Certificate, SPKI: r.wanted.SPKI, CommonName: r.wanted.CommonName,
		Authority: authority, Now: r.worker.cfg.Now(),
	})
	if r.c != nil && r.needsLogin(err, leaf) {
		err = r.worker.logIn(ctx, r.c, r.cloud, leaf.PEM)
		r.worker.recordLoginFailure(ctx, r.c)
	}
	switch {
	case errors.Is(err, certificate.ErrExpired), errors.Is(err, certificate.ErrNotYetValid):
		return r.recordLost(ctx, reason{
			CodeClock,
			fmt.Sprintf("the certificate from the signer of %s is not valid at this leader's time, %s: %v",
				r.worker.key, r.worker.cfg.Now().UTC().Format("2006-01-02 15:04 UTC"), err),
		})
	case errors.Is(err, certificate.ErrOtherAuthority):
		return r.recordLost(ctx, reason{
			CodeRefused,
			err.Error() +
				": if the cluster has a separate CA for clients, add it to the CA in the registered kubeconfig",
		})
	case errors.Is(err, errNotAuthenticated):
		return r.recordLost(ctx, reason{
			CodeRefused,
			fmt.Sprintf("the certificate does not log in (%v): run keysteward clouds clusters check %s %s",
				err, r.worker.key.provider, r.worker.key.name),
		})
	case err != nil && isCheckError(err):
		return r.recordLost(ctx, reason{CodeRefused, err.Error()})
	case err != nil:
		return err
	}
	if failpoint.Enabled {
		failpoint.Reach(PointCertificateSeen)
	}
	return r.issued(ctx, got, leaf)
}

// needsLogin reports whether a new client certificate must be tested by logging in to the API
// server. The argument checked is the result of certificate.Check, which verifies the certificate
// offline against the CA of the API server's own certificate. That proves little: Kubernetes may
// use a different CA for clients, and a gateway may drop all client certificates. So the first
// certificate of each issuer is tested.
func (r *csrTask) needsLogin(checked error, leaf certificate.Leaf) bool {
	proven := r.c.hasAccepted(issuerOf(string(leaf.PEM))) && r.row.GetRejectedSerial() == ""
	validButUnproven := checked == nil && !proven
	return errors.Is(checked, certificate.ErrOtherAuthority) || validButUnproven
}

func (r *csrTask) issued(
	ctx context.Context, got *certificates.CertificateSigningRequest, leaf certificate.Leaf,
) error {
	why := r.siblingReason()
	o := newObservation(r.row, fsmpb.CertificateObservation_KIND_ISSUED, why)
	o.RequestUid = string(got.UID)
	o.Pem = string(leaf.PEM)
	o.Serial = leaf.Serial
	o.NotBeforeWallMs = leaf.NotBefore.UnixMilli()
	o.NotAfterWallMs = leaf.NotAfter.UnixMilli()
	o.RenewWallMs = earliestRenewal(r.worker.cfg.Now(), leaf.NotAfter).UnixMilli()
	attrs := r.logAttrs("user", r.wanted.CommonName, "serial", leaf.Serial, "until", leaf.NotAfter,
		"request", r.wanted.Name)
	storing, span := r.startSpan(ctx, "certificate stored")
	err := r.recordResult(storing, o)
	tracing.End(span, err, "not stored")
	if err != nil {
		return err
	}
	if _, row, _, ok := r.current(); !ok || row.GetPem() != o.GetPem() {
		// The state machine ignored the certificate, because a newer one is wanted by now.
		return nil
	}
	r.worker.controller.metrics.issued.Observe(r.worker.cfg.Now().Sub(r.wantedSince(r.row)).Seconds())
	r.worker.log.Info("logical cloud certificate stored", attrs...)
	if failpoint.Enabled {
		failpoint.Reach(PointCertificateStored)
	}
	return nil
}

// isCheckError reports whether an error is from certificate.Check.
func isCheckError(err error) bool {
	for _, known := range []error{
		certificate.ErrEmpty, certificate.ErrTooLarge, certificate.ErrNotPEM,
		certificate.ErrUnreadable, certificate.ErrOtherKey,
		certificate.ErrOtherName, certificate.ErrOrganization, certificate.ErrAuthority, certificate.ErrUsage,
	} {
		if errors.Is(err, known) {
			return true
		}
	}
	return false
}

// wantedSince returns when the certificate or its renewal was requested.
func (t *cloudTask) wantedSince(row *fsmpb.Certificate) time.Time {
	if since := time.UnixMilli(row.GetSinceWallMs()); row.GetPem() == "" && since.Before(t.began) {
		return since
	}
	return t.began
}
