package clouds

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

// rsyncRequest is what a task remembers about its CSRs from one iteration of the rsync loop to the next.
type rsyncRequest struct {
	name     string
	since    time.Time // since is when rsync was last seen working on the CSR's context.
	failures int
	next     time.Time // next is the earliest time of the next attempt.
}

// certify takes the next step toward getting the task's certificate through rsync. It does not wait for rsync.
func (p *rsyncPass) certify(ctx context.Context, t *task) {
	row := p.worker.rowIn(p.view, t.key.rowKey)
	requested := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED
	c := p.newContext(row, "CSR "+row.GetRequestName())
	p.wanted[c.ID] = requested
	var err error
	switch {
	case time.Now().Before(t.request.next):
	case requested:
		err = p.obtain(ctx, t, row, c)
	default:
		err = t.record(ctx, p.view, row)
	}
	if err != nil {
		t.setReason(explain(err))
		t.request.failures++
		t.request.next = time.Now().Add(t.pauseAfter(t.request.failures))
	}
}

func (p *rsyncPass) obtain(ctx context.Context, t *task, row *fsmpb.Certificate, c *rsync.Context) error {
	cloud := cloudOf(p.view, row)
	r := &csrTask{task: t, row: row, cloud: cloud, wanted: wantedRequest(p.view, row, cloud)}
	// Identify the CSR by a UID made from its AppContext's ID, because EMCO's monitor may not report the real UID.
	r.wanted.UID = types.UID("appcontext-" + c.ID)
	if err := c.AddRequest(r.wanted); err != nil {
		return r.fail(ctx, reason{CodeForeignRequest, err.Error()})
	}
	progress, err := p.cluster.Install(ctx, c)
	installed := p.note(progress, err)
	if t.request.name != r.wanted.Name || installed.pending() {
		t.request.name = r.wanted.Name
		t.request.since = time.Now()
	}
	got := progress.Reported.Find(r.wanted)
	waited := time.Since(t.request.since)
	if decided, err := r.conclude(ctx, got); decided {
		return err
	}
	switch {
	case installed.pending():
		if t.request.failures == 0 {
			t.setReason(p.slow(t))
		}
	case installed.open:
		// When rsync restarts, it tries to approve the CSR a second time and reports a failure. The certificate still
		// arrives, so wait for it.
		t.setReason(installed.why)
		if waited > p.worker.cfg.SilentAfter {
			return r.fail(ctx, installed.why)
		}
	case row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED:
		return r.report(ctx, got, fsmpb.CertificateObservation_KIND_APPROVED, reason{})
	default:
		return r.noteSilence(ctx, got, waited)
	}
	return nil
}
