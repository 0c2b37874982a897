package clouds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	certificates "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/tracing"
)

// This file gets a logical cloud's user certificate signed in one Kubernetes cluster. The leader
// records the name of a CertificateSigningRequest (CSR), creates and approves the CSR, and stores
// the certificate. These invariants let a new leader continue after any step:
//
//   - The CSR's name is committed before the CSR is created. So a new leader finds the same CSR
//     instead of creating a second one.
//   - A CSR whose UID is recorded is not created again. If it was deleted, it is recorded as lost,
//     and a later attempt records a new one.
//   - A CSR is approved only after [certificate.Approve] has compared it with the committed
//     request.

// csrState is the progress of a [csrTask]. The states follow each other like this:
//
//	csrRecorded → csrApproved → csrAwaited → csrOverdue or csrRenewalOverdue
//
// If an earlier attempt has recorded the approval, the task skips csrApproved. In every state, the
// task ends as soon as the CSR is issued, denied, failed, deleted or replaced (see
// [csrTask.checkFinished]).
//
// Some clusters report their CSRs through the EMCO orchestrator: through its in-cluster agent (the
// monitor) or its deployment service (rsync). There the task polls and needs no states: see
// monitor.go and rsynccsr.go.
type csrState int

const (
	// csrRecorded means that the CSR's name is in the replicated state. The task creates and
	// approves the CSR.
	csrRecorded csrState = iota
	// csrApproved means that only Kubernetes knows of the approval. After [recordApprovalAfter],
	// the task records it.
	csrApproved
	// csrAwaited means that the approval is in the replicated state. After SilentAfter, the task
	// reports the delay.
	csrAwaited
	// csrOverdue means that the user has no certificate, and the signer is silent. After FailAfter,
	// the CSR has failed.
	csrOverdue
	// csrRenewalOverdue replaces csrOverdue if the user still has a certificate. It has no time
	// limit, because a failed renewal would not be tried again until an operator intervenes.
	csrRenewalOverdue
)

const (
	// recordApprovalAfter is how long to wait for a certificate before recording in the replicated
	// state that its CSR is approved. If the certificate arrives sooner, that Raft command is not
	// needed.
	recordApprovalAfter = 150 * time.Millisecond
	// maxApprovalAttempts is the maximum number of attempts to approve a CSR if the attempts fail
	// with conflicts.
	maxApprovalAttempts = 5
)

// obtainCertificate gets a certificate signed: it records a CSR, then creates and approves it, and
// waits for the result.
func (t *cloudTask) obtainCertificate(ctx context.Context, c *clusterConnection) error {
	for ctx.Err() == nil {
		view, row, cloud, ok := t.current()
		if !ok || !wantsCertificate(row, cloud, t.worker.cfg.Now()) {
			return nil
		}
		var err error
		switch row.GetState() {
		case fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED,
			fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED:
			err = t.runCSRTask(ctx, c, view, row, cloud)
		default:
			err = t.recordCSRName(ctx, view, row)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// recordCSRName stores the name of the next CSR in the replicated state. This happens before the
// CSR is created in Kubernetes.
func (t *cloudTask) recordCSRName(ctx context.Context, view *fsm.View, row *fsmpb.Certificate) error {
	_, err := t.worker.session.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller(auditName),
		Body: fsmpb.BodyOf(&fsmpb.RequestCertificates{
			Requests: []*fsmpb.CertificateRequest{nextRequest(view, row)},
		}),
	})
	if err != nil && !errors.Is(err, fsm.Refused(fsm.StaleGeneration)) {
		return fmt.Errorf("record certificate request: %w", err)
	}
	return nil
}

// csrTask holds the state of a task while it gets one CSR signed. The CSR's name is already in the
// replicated state, in row, which is the record of this user's certificate in this cluster.
type csrTask struct {
	*cloudTask
	c        *clusterConnection // c is nil if the cluster is reached through rsync.
	row      *fsmpb.Certificate
	cloud    *fsmpb.LogicalCloud
	wanted   certificate.Wanted
	changed  <-chan struct{}
	state    csrState
	priority *csrPriority
}

// runCSRTask submits a CSR whose name is already in the replicated state. It then waits until the
// certificate is issued, or until the CSR fails or disappears.
func (t *cloudTask) runCSRTask(
	ctx context.Context,
	c *clusterConnection,
	view *fsm.View,
	row *fsmpb.Certificate,
	cloud *fsmpb.LogicalCloud,
) error {
	if err := t.worker.watchProblem(); err != nil {
		return err
	}
	priority := t.worker.prioritize()
	defer priority.end()
	changed, stop := c.csrs.subscribe(row.GetRequestName())
	defer stop()
	r := &csrTask{
		cloudTask: t,
		c:         c,
		row:       row,
		cloud:     cloud,
		changed:   changed,
		state:     csrRecorded,
		priority:  priority,
		wanted:    wantedRequest(view, row, cloud),
	}
	if failpoint.Enabled {
		failpoint.Reach(PointRequestRecorded)
	}
	if c.monitor != nil {
		return r.obtainFromMonitor(ctx)
	}
	got, err := r.submit(ctx)
	if err != nil {
		return err
	}
	return r.awaitResult(ctx, got)
}

func wantedRequest(
	view *fsm.View,
	row *fsmpb.Certificate,
	cloud *fsmpb.LogicalCloud,
) certificate.Wanted {
	return certificate.Wanted{
		Name:       row.GetRequestName(),
		UID:        types.UID(row.GetRequestUid()),
		Owner:      ownerOf(view, row),
		Request:    cloud.GetKey().GetRequest(),
		CommonName: cloud.GetKey().GetCommonName(),
		SPKI:       cloud.GetKey().GetPublicKey(),
		//nolint:gosec // bounded by the API to ten years
		ExpirationSeconds: int32(cloud.GetExpirationSeconds()),
	}
}

// submit creates and approves the CSR, unless an earlier attempt did. The returned CSR is never
// pending approval.
func (r *csrTask) submit(ctx context.Context) (*certificates.CertificateSigningRequest, error) {
	release, err := acquire(ctx, r.worker.csrSlots)
	if err != nil {
		return nil, err
	}
	defer release()
	r.priority.resetExpiry()
	got, err := r.createOrGet(ctx)
	for attempts := 0; ; attempts++ {
		if err != nil {
			return nil, err
		}
		if state, _ := certificate.Progress(r.wanted, got); state != certificate.StatePending {
			return got, nil
		}
		if attempts == maxApprovalAttempts {
			return nil, reasonErrorf(CodePendingApproval, "CSR %s keeps changing during approval", r.wanted.Name)
		}
		if failpoint.Enabled {
			failpoint.Reach(PointRequestCreated)
		}
		got, err = r.approve(ctx, got)
		if apierrors.IsConflict(err) {
			got, err = r.get(ctx)
		}
	}
}

// createOrGet creates the CSR in Kubernetes, or reads it if it already exists. If the replicated
// state has a UID for the CSR, the CSR was created earlier, and it is never created again.
func (r *csrTask) createOrGet(ctx context.Context) (*certificates.CertificateSigningRequest, error) {
	if r.wanted.UID != "" {
		return r.latest(ctx)
	}
	spanCtx, span := r.startSpan(ctx, "certificate request created")
	options := metav1.CreateOptions{FieldManager: certificate.FieldManager}
	got, err := r.c.requests.Create(spanCtx, certificate.Object(r.wanted), options)
	tracing.End(span, err, "not created")
	if apierrors.IsAlreadyExists(err) {
		return r.get(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("create CSR %s: %w", r.wanted.Name, err)
	}
	return got, nil
}

// latest returns the CSR from the cache of the watch, or reads it if it is not cached.
func (r *csrTask) latest(ctx context.Context) (*certificates.CertificateSigningRequest, error) {
	if got := r.c.csrs.get(r.wanted.Name); got != nil {
		return got, nil
	}
	return r.get(ctx)
}

// get reads the CSR, and records it as lost if it was deleted.
func (r *csrTask) get(ctx context.Context) (*certificates.CertificateSigningRequest, error) {
	got, err := r.c.requests.Get(ctx, r.wanted.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, r.recordLost(ctx, reason{
			CodeRequestGone,
			"CSR " + r.wanted.Name + " was deleted: creating another one",
		})
	}
	if err != nil {
		return nil, fmt.Errorf("get CSR %s: %w", r.wanted.Name, err)
	}
	return got, nil
}

// approve approves the CSR in Kubernetes, but only if it exactly matches the request in the
// replicated state.
func (r *csrTask) approve(
	ctx context.Context, got *certificates.CertificateSigningRequest,
) (*certificates.CertificateSigningRequest, error) {
	if err := certificate.Approve(r.wanted, got); err != nil {
		return nil, r.recordLost(ctx, reason{CodeForeignRequest, err.Error()})
	}
	next := certificate.Approval(got, r.worker.cfg.Now())
	spanCtx, span := r.startSpan(ctx, "certificate request approved")
	options := metav1.UpdateOptions{FieldManager: certificate.FieldManager}
	done, err := r.c.requests.UpdateApproval(spanCtx, next.Name, next, options)
	tracing.End(span, err, "not approved")
	switch {
	case apierrors.IsConflict(err):
		return nil, err
	case apierrors.IsNotFound(err):
		return r.get(ctx)
	case apierrors.IsForbidden(err):
		why := reason{
			CodeForbidden,
			"the registered credentials cannot approve certificates:" +
				" allow update on certificatesigningrequests/approval" +
				" and approve on signers named " + certificate.Signer +
				" (certificates.k8s.io): " + explain(err).detail,
		}
		reportErr := r.report(ctx, got, fsmpb.CertificateObservation_KIND_REQUESTED, why)
		return nil, errors.Join(&reasonError{why, err}, reportErr)
	case err != nil:
		return nil, fmt.Errorf("approve CSR %s: %w", r.wanted.Name, err)
	}
	r.worker.log.Debug("CSR approved", r.logAttrs("request", next.Name)...)
	if failpoint.Enabled {
		failpoint.Reach(PointRequestApproved)
	}
	return done, nil
}

// awaitResult waits for the result of an approved CSR.
func (r *csrTask) awaitResult(
	ctx context.Context,
	got *certificates.CertificateSigningRequest,
) (err error) {
	r.setReason(reason{})
	r.state = csrApproved
	if r.row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED {
		r.state = csrAwaited
	}
	for began := time.Now(); err == nil; {
		if decided, err := r.checkFinished(ctx, got); decided {
			return err
		}
		left := r.timeLeft(time.Since(began))
		if r.state == csrOverdue && left <= 0 {
			return r.report(ctx, got, fsmpb.CertificateObservation_KIND_FAILED, r.neverSignedReason())
		}
		timedOut := sleep.UnlessCalled(ctx, left, r.changed)
		if err := cmp.Or(ctx.Err(), r.worker.watchProblem()); err != nil {
			return err
		}
		if timedOut {
			got, err = r.advance(ctx, got)
		} else {
			got, err = r.latest(ctx)
		}
	}
	return err
}

// timeLeft returns how much longer the task may stay in its current state. waited is the time since
// the approval.
func (r *csrTask) timeLeft(waited time.Duration) time.Duration {
	switch r.state {
	case csrApproved:
		return recordApprovalAfter - waited
	case csrAwaited:
		return r.worker.cfg.SilentAfter - waited
	case csrOverdue:
		return r.worker.cfg.FailAfter - waited
	default:
		return resyncEvery
	}
}

// advance moves to the next state when the time for the current state is up. The overdue states
// have no next state. In those, advance reads the CSR from the API server, in case the watch has
// missed a change.
func (r *csrTask) advance(
	ctx context.Context, got *certificates.CertificateSigningRequest,
) (*certificates.CertificateSigningRequest, error) {
	switch r.state {
	case csrApproved:
		r.state = csrAwaited
		return got, r.report(ctx, got, fsmpb.CertificateObservation_KIND_APPROVED, reason{})
	case csrAwaited:
		r.state = csrOverdue
		if r.row.GetPem() != "" {
			r.state = csrRenewalOverdue
		}
		r.setReason(reason{
			CodeSignerSilent,
			"CSR " + r.wanted.Name + " is approved, but signer " + certificate.Signer +
				" has not responded",
		})
		return got, nil
	default:
		return r.get(ctx)
	}
}

// checkFinished checks whether the CSR has reached a final state. If so, it records the outcome and
// sets decided.
func (r *csrTask) checkFinished(
	ctx context.Context,
	got *certificates.CertificateSigningRequest,
) (decided bool, err error) {
	if got == nil {
		return false, nil
	}
	switch state, why := certificate.Progress(r.wanted, got); state {
	case certificate.StateIssued:
		return true, r.store(ctx, got)
	case certificate.StateDenied:
		denied := reason{CodeDenied, why}
		return true, r.report(ctx, got, fsmpb.CertificateObservation_KIND_DENIED, denied)
	case certificate.StateFailed:
		failed := reason{CodeFailed, why}
		return true, r.report(ctx, got, fsmpb.CertificateObservation_KIND_FAILED, failed)
	case certificate.StateForeign:
		return true, r.recordLost(ctx, reason{CodeForeignRequest, why})
	case certificate.StatePending, certificate.StateApproved:
		// Keep waiting. An approved CSR can still appear as pending, because the watch may lag
		// behind the last read.
	}
	return false, nil
}

func (r *csrTask) neverSignedReason() reason {
	detail := fmt.Sprintf("signer %s issued no certificate within %s;"+
		" some distributions, such as EKS, never do:"+
		" to use tokens there, run keysteward clouds clusters check %s %s",
		certificate.Signer, r.worker.cfg.FailAfter, r.worker.key.provider, r.worker.key.name)
	return reason{CodeSignerSilent, detail}
}

// report records the progress or the outcome of the CSR in the replicated state.
func (r *csrTask) report(
	ctx context.Context,
	got *certificates.CertificateSigningRequest,
	kind fsmpb.CertificateObservation_Kind,
	why reason,
) error {
	if r.wanted.UID == "" {
		r.wanted.UID = got.UID
	}
	o := newObservation(r.row, kind, why)
	o.RequestUid = string(r.wanted.UID)
	return r.worker.observer.observe(ctx, o)
}

// recordLost records that the CSR can yield no usable certificate, for example because it was
// deleted or another party's ("foreign") CSR has its name. Unlike a denied or failed CSR, a lost
// one is replaced automatically: recordLost returns an error, so that the task backs off and then
// creates another CSR.
func (r *csrTask) recordLost(ctx context.Context, why reason) error {
	r.worker.log.Warn("CSR failed",
		r.logAttrs("request", r.wanted.Name, "code", why.code, "reason", why.detail)...)
	if why.code == CodeForeignRequest {
		r.worker.controller.metrics.foreign.Inc()
	}
	o := newObservation(r.row, fsmpb.CertificateObservation_KIND_LOST, why)
	o.RequestUid = string(r.wanted.UID)
	return errors.Join(&reasonError{reason: why}, r.worker.observer.observe(ctx, o))
}
