package clouds

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

// This file gets CSRs signed through rsync, the deployment service of the EMCO orchestrator. Each
// CSR is passed to rsync in an AppContext, which is a set of Kubernetes objects in EMCO's etcd.

// rsyncRequest is what a task remembers about its CSRs from one iteration of the rsync loop to the
// next.
type rsyncRequest struct {
	name     string
	since    time.Time // since is when rsync was last seen working on the CSR's AppContext.
	failures int
	next     time.Time // next is the earliest time of the next attempt.
}

// advanceCertificate takes the next step toward getting the task's certificate through rsync. It
// does not wait for rsync.
func (it *rsyncIteration) advanceCertificate(ctx context.Context, t *cloudTask) {
	row := it.worker.rowIn(it.view, t.key.rowKey)
	requested := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED
	c := it.newContext(row, "CSR "+row.GetRequestName())
	it.wanted[c.ID] = requested
	var err error
	switch {
	case time.Now().Before(t.request.next):
	case requested:
		err = it.submitCSR(ctx, t, row, c)
	default:
		err = t.recordCSRName(ctx, it.view, row)
	}
	if err != nil {
		t.setReason(explain(err))
		t.request.failures++
		t.request.next = time.Now().Add(t.backoffAfter(t.request.failures))
	}
}

func (it *rsyncIteration) submitCSR(ctx context.Context, t *cloudTask, row *fsmpb.Certificate, c *rsync.Context) error {
	cloud := cloudOf(it.view, row)
	r := &csrTask{cloudTask: t, row: row, cloud: cloud, wanted: wantedRequest(it.view, row, cloud)}
	// Identify the CSR by a UID made from its AppContext's ID, because EMCO's monitor may not
	// report the real UID.
	r.wanted.UID = types.UID("appcontext-" + c.ID)
	if err := c.AddRequest(r.wanted); err != nil {
		return r.recordLost(ctx, reason{CodeForeignRequest, err.Error()})
	}
	progress, err := it.cluster.Install(ctx, c)
	installed := it.recordProgress(progress, err)
	if t.request.name != r.wanted.Name || installed.pending() {
		t.request.name = r.wanted.Name
		t.request.since = time.Now()
	}
	got := progress.Reported.Find(r.wanted)
	waited := time.Since(t.request.since)
	if decided, err := r.checkFinished(ctx, got); decided {
		return err
	}
	switch {
	case installed.pending():
		if t.request.failures == 0 {
			t.setReason(it.slowReason(t))
		}
	case installed.unfinished:
		// When rsync restarts, it tries to approve the CSR a second time and reports a failure. The
		// certificate still arrives, so wait for it.
		t.setReason(installed.why)
		if waited > it.worker.cfg.SilentAfter {
			return r.recordLost(ctx, installed.why)
		}
	case row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED:
		return r.report(ctx, got, fsmpb.CertificateObservation_KIND_APPROVED, reason{})
	default:
		return r.handleUnsigned(ctx, got, waited)
	}
	return nil
}
