package clouds

import (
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

// taskKey identifies a task, which exists at most once.
type taskKey struct {
	rowKey
	kind       taskKind
	generation uint64
}

// task does one thing for one generation of a cloud in one cluster, and retries until it is done.
type task struct {
	worker            *worker
	key               taskKey
	cancel            context.CancelFunc
	began             time.Time
	onlyNamespaceLeft bool            // of a removal
	planChanged       chan struct{}   // ends a pause, because permissions may have to be withdrawn
	namespace         *core.Namespace // as it was applied
	request           rsyncRequest

	// Guarded by the worker's mutex.
	reason    reason             // why it waits
	recording bool               // its result is being recorded
	wanted    uint64             // last seen revision of the plan
	interrupt context.CancelFunc // ends the current attempt
}

// run retries until nothing is left to do or ctx ends.
func (t *task) run(ctx context.Context) {
	w := t.worker
	try := map[taskKind]func(context.Context, *connection) error{
		taskCertificate: t.certify, taskObjects: t.apply, taskRemoval: t.remove,
	}[t.key.kind]
	for failures := 1; ctx.Err() == nil; failures++ {
		c, err := w.connected(ctx)
		if err != nil {
			return
		}
		called := w.called()
		with, done := context.WithCancel(ctx)
		w.mu.Lock()
		t.interrupt = done
		w.mu.Unlock()
		stop := context.AfterFunc(c.lifetime, done) //nolint:contextcheck // ends with either context
		err = try(with, c)
		interrupted := with.Err() != nil
		stop()
		done()
		switch {
		case ctx.Err() != nil, err == nil && !t.needed():
			return
		case interrupted, c.lifetime.Err() != nil: // another plan, or another kubeconfig
			failures = 0
			continue
		}
		if err != nil {
			t.setReason(explain(err))
			w.log.Debug("task failed", t.logAttrs("task", t.key.kind, "error", err)...)
		}
		if explain(err).code == CodeNamespaceTerminating {
			failures = min(failures, 2) // Kubernetes is still deleting it
		}
		if !t.pause(ctx, t.pauseAfter(failures), called) {
			failures = 0
		}
	}
}

func (t *task) pauseAfter(failures int) time.Duration {
	pause := t.worker.cfg.pauseAfter(failures)
	if t.key.kind == taskObjects { // drift checks leave its objects to this task
		return min(pause, t.worker.cfg.DriftCheckEvery)
	}
	return pause
}

// pause is sleep that also ends when the plan changes.
func (t *task) pause(ctx context.Context, d time.Duration, called <-chan struct{}) (byTime bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-called:
	case <-t.planChanged:
	case <-ctx.Done():
	}
	return false
}

// planChangedLocked ends the pause of a task whose plan changed, and its attempt to apply the former
// one.
func (t *task) planChangedLocked(wanted uint64) {
	if wanted <= t.wanted {
		return
	}
	t.wanted = wanted
	if t.key.kind == taskObjects && t.interrupt != nil && !t.recording {
		t.interrupt()
	}
	select {
	case t.planChanged <- struct{}{}:
	default:
	}
}

// setReason sets why the task waits.
func (t *task) setReason(r reason) {
	t.worker.mu.Lock()
	defer t.worker.mu.Unlock()
	t.reason = r
	if r.code != "" {
		t.worker.waited[t.key.rowKey] = true
	}
}

// recordResult records the result of a task. Afterwards the task has nothing left to do, and would
// be canceled before it logged its result; recording prevents that.
func (t *task) recordResult(ctx context.Context, o *fsmpb.CertificateObservation) error {
	recording := func(yes bool) {
		t.worker.mu.Lock()
		defer t.worker.mu.Unlock()
		t.recording = yes
	}
	recording(true)
	defer recording(false)
	return t.worker.observer.observe(ctx, o)
}

// current reads the row again; ok is false if its generation changed.
func (t *task) current() (view *fsm.View, row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud, ok bool) {
	view, row, cloud = t.worker.row(t.key.rowKey)
	return view, row, cloud, row != nil && cloud != nil && row.GetGeneration() == t.key.generation
}

// needed reports whether the task still has something to do.
func (t *task) needed() bool {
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
