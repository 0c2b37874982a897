package clouds

import (
	"cmp"
	"context"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type taskKind string

const (
	taskCertificate taskKind = "certificate"
	taskObjects     taskKind = "objects"
	taskRemoval     taskKind = "removal"
)

// taskKey identifies a task. A worker has at most one task for each key.
type taskKey struct {
	rowKey
	kind       taskKind
	generation uint64
}

// cloudTask does one job for a logical cloud in one Kubernetes cluster: it gets a certificate
// issued, applies objects or removes objects. It retries until it is done. A task belongs to one
// generation of the cloud. Instantiating the cloud or rotating its key begins a new generation.
type cloudTask struct {
	worker            *clusterWorker
	key               taskKey
	cancel            context.CancelFunc
	began             time.Time
	onlyNamespaceLeft bool // onlyNamespaceLeft is set once a removal has deleted all other objects.
	// planChanged ends a backoff when the desired objects change, so access is revoked promptly.
	planChanged chan struct{}
	namespace   *core.Namespace // namespace is the cloud's namespace as it was last applied.
	request     rsyncRequest

	// The worker's mutex guards the following fields.
	reason    reason             // reason says why the task waits.
	recording bool               // recording is set while the task's result is being recorded.
	wanted    uint64             // wanted is the last revision of the plan that the task has seen.
	interrupt context.CancelFunc // interrupt ends the current attempt.
}

// run retries until nothing is left to do or ctx ends.
func (t *cloudTask) run(ctx context.Context) {
	w := t.worker
	try := map[taskKind]func(context.Context, *clusterConnection) error{
		taskCertificate: t.obtainCertificate, taskObjects: t.apply, taskRemoval: t.remove,
	}[t.key.kind]
	for failures := 1; ctx.Err() == nil; failures++ {
		c, err := w.awaitConnection(ctx)
		if err != nil {
			return
		}
		wake := w.connectionChanged()
		attempt, done := context.WithCancel(ctx)
		w.mu.Lock()
		t.interrupt = done
		w.mu.Unlock()
		stop := context.AfterFunc(c.lifetime, done) //nolint:contextcheck // ends with either context
		err = try(attempt, c)
		interrupted := attempt.Err() != nil
		stop()
		done()
		switch {
		case ctx.Err() != nil, err == nil && !t.needed():
			return
		// The plan or the kubeconfig has changed, so the task starts again without a backoff.
		case interrupted, c.lifetime.Err() != nil:
			failures = 0
			continue
		}
		if err != nil {
			t.setReason(explain(err))
			w.log.Debug("task failed", t.logAttrs("task", t.key.kind, "error", err)...)
		}
		if explain(err).code == CodeNamespaceTerminating {
			// Keep the backoff short while Kubernetes deletes the namespace.
			failures = min(failures, 2)
		}
		if !t.pause(ctx, t.backoffAfter(failures), wake) {
			failures = 0
		}
	}
}

func (t *cloudTask) backoffAfter(failures int) time.Duration {
	pause := t.worker.cfg.backoffAfter(failures)
	// Retry at least as often as the periodic drift check runs. That check skips a logical cloud
	// until all its objects have been applied. Until then, only this task's retries repair objects
	// that another party has changed.
	if t.key.kind == taskObjects {
		return min(pause, t.worker.cfg.DriftCheckEvery)
	}
	return pause
}

// pause sleeps for d. It ends early if wake is ready, the plan changes or ctx ends, and reports
// whether the full time passed.
func (t *cloudTask) pause(ctx context.Context, d time.Duration, wake <-chan struct{}) (fullTime bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-wake:
	case <-t.planChanged:
	case <-ctx.Done():
	}
	return false
}

// planChangedLocked tells a task the latest revision of its cloud's plan, which lists the objects
// that should exist in Kubernetes. If the revision is new to the task, the task's backoff ends, and
// any attempt to apply the previous revision is interrupted.
func (t *cloudTask) planChangedLocked(wanted uint64) {
	if wanted <= t.wanted {
		return
	}
	t.wanted = wanted
	if t.key.kind == taskObjects && t.interrupt != nil && !t.recording {
		t.interrupt()
	}
	t.endBackoff()
}

func (t *cloudTask) endBackoff() {
	select {
	case t.planChanged <- struct{}{}:
	default:
	}
}

// setReason sets why the task waits.
func (t *cloudTask) setReason(r reason) {
	t.worker.mu.Lock()
	defer t.worker.mu.Unlock()
	t.reason = r
	if r.code != "" {
		t.worker.rowsWithWaitReason[t.key.rowKey] = true
	}
}

// setFirstReason sets why the task waits, unless it has a reason already.
func (t *cloudTask) setFirstReason(r reason) {
	t.worker.mu.Lock()
	defer t.worker.mu.Unlock()
	t.reason = cmp.Or(t.reason, r)
}

// recordResult writes the result of a task to the replicated state. Once the result is there, the
// worker sees that the task is no longer needed. The flag t.recording keeps the worker from
// canceling the task before the task has logged its success.
func (t *cloudTask) recordResult(ctx context.Context, o *fsmpb.CertificateObservation) error {
	recording := func(yes bool) {
		t.worker.mu.Lock()
		defer t.worker.mu.Unlock()
		t.recording = yes
	}
	recording(true)
	defer recording(false)
	return t.worker.observer.observe(ctx, o)
}

// current reads the task's logical cloud and its progress record (row) from the latest state. ok is
// false if the task is obsolete: the cloud or the record was deleted, or the record has another
// generation, as after a key rotation.
func (t *cloudTask) current() (view *fsm.View, row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud, ok bool) {
	view, row, cloud = t.worker.row(t.key.rowKey)
	return view, row, cloud, row != nil && cloud != nil && row.GetGeneration() == t.key.generation
}

// needed reports whether the task still has something to do.
func (t *cloudTask) needed() bool {
	_, row, cloud, ok := t.current()
	if !ok {
		return false
	}
	switch t.key.kind {
	case taskCertificate:
		return wantsCertificate(row, cloud, t.worker.cfg.Now())
	case taskObjects:
		return wantsObjects(row, cloud) || t.worker.hasDrifted(row)
	case taskRemoval:
		return wantsRemoval(row)
	}
	return false
}
