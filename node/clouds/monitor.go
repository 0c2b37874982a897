package clouds

import (
	"context"
	"errors"
	"fmt"
	"time"

	certificates "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file gets CSRs signed in clusters where Keysteward does not read CSRs directly. There, the
// monitor, which is an agent of the EMCO orchestrator, copies each CSR into a custom resource
// called ResourceBundleState.

// pollPause returns the time until the next poll. It grows with the time since the last activity,
// up to healthEvery.
func pollPause(since time.Time) time.Duration {
	return min(pollEvery+time.Since(since)/10, healthEvery)
}

// obtainFromMonitor gets a CSR signed in a cluster where we do not read CSRs directly. It submits
// the CSR, and then polls the copy of it that EMCO's monitor keeps in a ResourceBundleState.
func (r *csrTask) obtainFromMonitor(ctx context.Context) error {
	if r.row.GetState() != fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED {
		if err := r.submitForMonitor(ctx); err != nil {
			return err
		}
	}
	r.priority.resetExpiry()
	for began := time.Now(); sleep.UnlessCalled(ctx, pollPause(began), nil); {
		status, err := r.c.monitor.Status(ctx, r.wanted.Name)
		if apierrors.IsNotFound(err) {
			return r.recordLost(ctx,
				reason{CodeRequestGone, "CSR " + r.wanted.Name + " has no ResourceBundleState: creating another one"})
		}
		if err != nil {
			return fmt.Errorf("get ResourceBundleState of CSR %s: %w", r.wanted.Name, err)
		}
		got := status.Find(r.wanted)
		if decided, err := r.checkFinished(ctx, got); decided {
			return err
		}
		if err := r.handleUnsigned(ctx, got, time.Since(began)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (r *csrTask) submitForMonitor(ctx context.Context) error {
	release, err := acquire(ctx, r.worker.csrSlots)
	if err != nil {
		return err
	}
	defer release()
	got, err := r.c.createApproved(ctx, r.wanted, r.worker.cfg.Now())
	switch {
	case apierrors.IsAlreadyExists(err), apierrors.IsConflict(err):
		return r.recordLost(ctx, reason{
			CodePendingApproval, "CSR " + r.wanted.Name + " cannot be read before its approval: creating another one",
		})
	case errors.Is(err, certificate.ErrForeign), errors.Is(err, certificate.ErrRequest):
		return r.recordLost(ctx, reason{CodeForeignRequest, err.Error()})
	case apierrors.IsForbidden(err):
		return r.recordLost(ctx, explain(err))
	case err != nil:
		return err
	}
	r.setReason(reason{})
	return r.report(ctx, got, fsmpb.CertificateObservation_KIND_APPROVED, reason{})
}

// createApproved creates a CSR that EMCO's monitor will report, and approves the object that the
// API server returns. It never approves a CSR that already exists. We could check such a CSR only
// through its copy in a ResourceBundleState, and other parties can modify that copy.
func (c *clusterConnection) createApproved(
	ctx context.Context, wanted certificate.Wanted, now time.Time,
) (*certificates.CertificateSigningRequest, error) {
	csr := certificate.Object(wanted)
	switch err := c.monitor.Track(ctx, csr); {
	case apierrors.IsNotFound(err):
		return nil, reasonErrorf(CodeMonitorSilent,
			"the cluster has no %s.%s: install EMCO's monitor, or register it with --csr-status watch",
			monitor.Resource, monitor.Group)
	case err != nil:
		return nil, fmt.Errorf("create ResourceBundleState of CSR %s: %w", wanted.Name, err)
	}
	got, err := c.requests.Create(ctx, csr, metav1.CreateOptions{FieldManager: certificate.FieldManager})
	if err != nil {
		return nil, fmt.Errorf("create CSR %s: %w", wanted.Name, err)
	}
	if err := certificate.Approve(wanted, got); err != nil {
		return nil, err
	}
	return c.requests.UpdateApproval(ctx, got.Name, certificate.Approval(got, now),
		metav1.UpdateOptions{FieldManager: certificate.FieldManager})
}

// handleUnsigned handles a CSR that has no certificate yet. After SilentAfter, it reports the
// delay. After FailAfter, it abandons the CSR, because the CSR may have been deleted or EMCO's
// monitor may have missed the certificate.
func (r *csrTask) handleUnsigned(
	ctx context.Context, got *certificates.CertificateSigningRequest, waited time.Duration,
) error {
	if waited > r.worker.cfg.FailAfter {
		return r.recordLost(ctx, unsignedReason(r.wanted, got))
	}
	if waited > r.worker.cfg.SilentAfter {
		r.setReason(unsignedReason(r.wanted, got))
	}
	return nil
}

func unsignedReason(wanted certificate.Wanted, got *certificates.CertificateSigningRequest) reason {
	if state, _ := certificate.Progress(wanted, got); state == certificate.StateApproved {
		return reason{
			CodeSignerSilent,
			"monitor reports CSR " + wanted.Name + " as approved, but no certificate of signer " + certificate.Signer,
		}
	}
	return reason{
		CodeMonitorSilent,
		"EMCO's monitor has not reported the approved CSR " + wanted.Name + ": check that it runs in the cluster",
	}
}

// signThroughMonitor creates and approves a test CSR, and returns the certificate once EMCO's
// monitor reports it. It deletes the CSR afterwards.
func (w *clusterWorker) signThroughMonitor(
	ctx context.Context, c *clusterConnection, wanted certificate.Wanted,
) ([]byte, error) {
	defer func() { _ = c.deleteTracked(ctx, wanted.Name) }()
	if _, err := c.createApproved(ctx, wanted, w.cfg.Now()); err != nil {
		return nil, err
	}
	for began := time.Now(); ; sleep.UnlessCalled(ctx, pollPause(began), nil) {
		status, err := c.monitor.Status(ctx, wanted.Name)
		got := status.Find(wanted)
		switch {
		case err != nil:
			return nil, fmt.Errorf("get ResourceBundleState of CSR %s: %w", wanted.Name, err)
		case got != nil && len(got.Status.Certificate) > 0:
			return got.Status.Certificate, nil
		case time.Since(began) > w.cfg.SilentAfter:
			return nil, &reasonError{reason: unsignedReason(wanted, got)}
		}
	}
}

func (c *clusterConnection) listRequests(
	ctx context.Context, o metav1.ListOptions,
) (*certificates.CertificateSigningRequestList, error) {
	if c.monitor == nil {
		return c.requests.List(ctx, o)
	}
	list, err := c.monitor.List(ctx, o)
	// If EMCO's monitor is not installed, return an empty list, so that clouds can still be removed
	// from the cluster.
	if apierrors.IsNotFound(err) {
		return &certificates.CertificateSigningRequestList{}, nil
	}
	return list, err
}

// deleteTracked deletes a CSR and then its ResourceBundleState. The order matters, because we find
// the CSR through the ResourceBundleState.
func (c *clusterConnection) deleteTracked(ctx context.Context, name string) error {
	err := c.requests.Delete(ctx, name, metav1.DeleteOptions{})
	if err == nil || apierrors.IsNotFound(err) {
		err = c.monitor.Forget(ctx, name)
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete CSR %s: %w", name, err)
	}
	return nil
}

// pollMonitor tests the connection periodically in a cluster whose CSRs are not watched.
func (c *clusterConnection) pollMonitor(ctx context.Context, report func(error)) {
	for ; ctx.Err() == nil; sleep.UnlessCalled(ctx, healthEvery, nil) {
		_, err := c.listRequests(ctx, metav1.ListOptions{LabelSelector: c.selector, Limit: 1})
		report(err)
	}
}
