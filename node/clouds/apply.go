package clouds

import (
	"context"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/tracing"
)

// maxObjectDelay is the longest time that a task postpones creating objects so that certificates
// can be issued first. It is long enough to issue a few hundred certificates that were requested
// together.
const maxObjectDelay = 10 * time.Second

// apply creates or updates the objects that a cloud should have in the cluster (its plan), and
// deletes those left over from earlier plans. It then records the success in the replicated state.
func (t *cloudTask) apply(ctx context.Context, c *clusterConnection) error {
	view, row, cloud, ok := t.current()
	drifted := t.worker.hasDrifted(row)
	upToDate := !drifted && !wantsObjects(row, cloud)
	if !ok || !fsm.IsUp(cloud) || row.GetRemoving() || upToDate {
		return nil
	}
	accounts := newAccountRoster(view, row, t.worker.cfg.Now())
	members, err := c.readMembers(ctx, accounts, ownerOf(view, row))
	if err != nil {
		return err
	}
	t.worker.countMembers(row, accounts)
	list, err := policyObjects(ownerOf(view, row), cloud, accounts)
	if err != nil {
		return err
	}
	applying, span := t.startSpan(ctx, "objects applied")
	err = t.applyAll(applying, c, list, cloud, accounts)
	if ctx.Err() == nil && !isConnectionError(err) {
		// This must follow clearDrifted, or a request that schedules another attempt would be
		// forgotten.
		defer t.worker.noteAttempt(row, members)
	}
	if err == nil && len(accounts.planned) > 0 && !c.hasAccepted(tokenIssuer) {
		err = c.tryToken(applying)
		t.worker.recordLoginFailure(ctx, c)
	}
	tracing.End(span, err, "not applied")
	if err != nil {
		return err
	}
	if failpoint.Enabled {
		failpoint.Reach(PointObjectsApplied)
	}
	o := newObservation(row, fsmpb.CertificateObservation_KIND_APPLIED, t.siblingReason())
	o.Revision = cloud.GetPlan().GetRevision()
	o.Remarks = t.worker.remarks(ctx, c, view, row, t.namespace)
	if err := t.recordResult(ctx, o); err != nil {
		return err
	}
	if drifted {
		t.worker.clearDrifted(row)
	}
	t.worker.log.Info("logical cloud objects applied", t.logAttrs("objects", len(list), "revision", o.GetRevision())...)
	return nil
}

// applyAll makes the objects in the cluster match the plan. It withdraws old access before it does
// anything else, so that a failure in another step cannot leave that access in place. This matters
// when a key was rotated because it leaked.
func (t *cloudTask) applyAll(
	ctx context.Context, c *clusterConnection, list []policyObject, cloud *fsmpb.LogicalCloud, accounts *accountRoster,
) error {
	// Always follow up with a drift check. If an attempt is interrupted, one of its requests may
	// still reach the cluster later. The drift check corrects whatever such a request changes.
	defer t.worker.checkDriftSoon()
	// This comes first, because a withdrawal also updates existing bindings. A failed read must not
	// delay the withdrawal; prepareNamespace decides again before anything is created.
	if foreign, _ := t.worker.isForeign(ctx, c, cloud); foreign {
		return t.withhold(ctx, c, cloud)
	}
	obsolete := t.newObsoleteAccounts(ctx, c, accounts)
	// Skip the search for obsolete roles and bindings when a cloud is instantiated for the first
	// time, because it has none yet. A deleted cloud of the same name may have left objects behind,
	// but the drift check finds those.
	if _, row, _, _ := t.current(); len(cloud.GetActions()) <= 1 && row.GetApplied() == 0 {
		return t.applyNamespaceAndObjects(ctx, c, list, cloud, obsolete)
	}
	remaining, err := t.withdraw(ctx, c, list, cloud, obsolete)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return joinErrors([]error{
		t.applyNamespaceAndObjects(ctx, c, remaining, cloud, obsolete), err, t.deleteObsoleteQuotas(ctx, c, list),
	})
}

// applyNamespaceAndObjects applies the namespace and the objects.
func (t *cloudTask) applyNamespaceAndObjects(
	ctx context.Context,
	c *clusterConnection,
	list []policyObject,
	cloud *fsmpb.LogicalCloud,
	obsolete *obsoleteAccounts,
) error {
	t.waitForCertificates(ctx)
	release, err := acquire(ctx, t.worker.applySlots)
	if err != nil {
		return err
	}
	defer release()
	t.namespace, err = t.worker.prepareNamespace(ctx, c, cloud)
	if t.namespace == nil {
		return err
	}
	// Errors are collected, so that a permission whose namespace is missing does not keep the other
	// objects from being applied.
	errs := []error{err}
	for i := range list {
		errs = append(errs, t.applyObject(ctx, c, &list[i], cloud, obsolete))
	}
	return joinErrors(errs)
}

// waitForCertificates delays the task until certificates have been issued, because users are
// waiting for those. It waits for the certificate of this cloud, and then for all other
// certificates that are about to be issued in the cluster. It returns no later than maxObjectDelay
// after the task began.
func (t *cloudTask) waitForCertificates(ctx context.Context) {
	ctx, cancel := context.WithDeadline(ctx, t.began.Add(maxObjectDelay))
	defer cancel()
	for ctx.Err() == nil {
		view, row, _, ok := t.current()
		notNeeded := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED
		if !ok || row.GetPem() != "" || row.GetCode() != "" || notNeeded {
			break
		}
		view.WatchClouds().Wait(ctx.Done())
	}
	select {
	case <-t.worker.whenIdle():
	case <-ctx.Done():
	}
}

// applyObject applies one object. If the task has already run for longer than reportPause, a
// failure is reported at once instead of after the attempt, because a webhook that hangs can make
// the attempt last minutes.
func (t *cloudTask) applyObject(
	ctx context.Context, c *clusterConnection, p *policyObject, cloud *fsmpb.LogicalCloud, obsolete *obsoleteAccounts,
) error {
	err := p.apply(ctx, c)
	if err != nil {
		err = c.handleFailedApply(ctx, p, obsolete, err)
	}
	err = explainApply(p, cloud, err)
	if err != nil && ctx.Err() == nil && time.Since(t.began) > reportPause {
		t.setFirstReason(explain(err))
	}
	return err
}

func explainApply(p *policyObject, cloud *fsmpb.LogicalCloud, err error) error {
	switch {
	case err == nil:
		return nil
	case apierrors.IsNotFound(err) && p.namespace != "" && p.namespace != cloud.GetNamespace():
		return &reasonError{
			reason{CodeNamespaceMissing, "namespace " + p.namespace + " does not exist, but a permission requires it"},
			err,
		}
	case apierrors.IsForbidden(err) && !apierrors.HasStatusCause(err, core.NamespaceTerminatingCause):
		return &reasonError{
			reason{CodeForbidden, "the registered credentials cannot apply " + p.String() + ": " + explain(err).detail},
			err,
		}
	case apierrors.IsInvalid(err) || apierrors.IsBadRequest(err):
		return &reasonError{reason{CodeApplyFailed, p.String() + ": " + explain(err).detail}, err}
	}
	return err
}
