package clouds

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	reportEvery = 500 * time.Millisecond // This is the time between two checks for changed reasons.
	reportPause = 3 * time.Second        // This is the minimum time between two updates of a row's wait reason.
	reportAfter = 300 * time.Millisecond // A task must have run this long before a row's reason is cleared.
)

// reportReasons keeps the replicated state informed of why clouds cannot make progress in this cluster. It writes only the
// reasons that have changed.
func (w *worker) reportReasons(ctx context.Context) {
	for sleep.UnlessCalled(ctx, reportEvery, nil) {
		if list := w.unreportedReasons(); len(list) > 0 {
			if err := w.observer.observe(ctx, list...); err != nil && ctx.Err() == nil {
				w.log.Debug("cannot report wait reasons", "error", err)
			}
		}
	}
}

// unreportedReasons returns an observation for each row whose wait reason differs from the one in the replicated state.
func (w *worker) unreportedReasons() []*fsmpb.CertificateObservation {
	view := w.session.View()
	now := time.Now()
	var list []*fsmpb.CertificateObservation
	w.mu.Lock()
	defer w.mu.Unlock()
	for key := range w.reportedAt {
		if now.Sub(w.reportedAt[key]) > reportPause {
			delete(w.reportedAt, key)
		}
	}
	done := make(map[rowKey]bool)
	add := func(row *fsmpb.Certificate) {
		key := keyOf(row)
		if done[key] || len(list) == maxObservations {
			return
		}
		done[key] = true
		if _, recent := w.reportedAt[key]; recent {
			return
		}
		if isRefused(row) {
			return // The reason of a denied or failed row stays until the cloud is updated.
		}
		cloud := cloudOf(view, row)
		kind, why, settled := w.waitReasonLocked(row, cloud, now)
		if settled && (why.code != row.GetCode() || why.detail != row.GetDetail()) {
			w.reportedAt[key] = now
			w.waited[key] = true
			list = append(list, newObservation(row, kind, why))
			if why.code != "" && why.code != row.GetCode() {
				w.log.Warn("logical cloud waits", "certificate", key.String(), "code", why.code, "reason", why.detail)
			}
		}
	}
	for row := range view.OpenCertificates(w.key.provider, w.key.name) {
		add(row)
	}
	w.otherClusterRowsLocked(view, add)
	for key := range w.tasks {
		if row := w.rowIn(view, key.rowKey); row != nil {
			add(row)
		}
	}
	return w.appendOutdatedLocked(list, view, done)
}

// appendOutdatedLocked finds the rows that still show a wait reason although they no longer wait. For each, it appends an
// observation to list that clears the reason. Such stale reasons exist because a reason can reach the Raft log after the
// task's result. The argument seen contains every row that may still be waiting, unless list is already full.
func (w *worker) appendOutdatedLocked(
	list []*fsmpb.CertificateObservation, view *fsm.View, seen map[rowKey]bool,
) []*fsmpb.CertificateObservation {
	for key := range w.waited {
		switch row := w.rowIn(view, key); {
		case len(list) == maxObservations:
			return list
		case seen[key]:
		case row.GetCode() == "" || isRefused(row):
			delete(w.waited, key)
		default:
			list = append(list, newObservation(row, fsmpb.CertificateObservation_KIND_WAITING, reason{}))
		}
	}
	return list
}

// otherClusterRowsLocked calls add for each row on which the reason CodeOtherCluster must be set or cleared. Unlike other
// reasons, this one is also reported for rows that have no work left.
func (w *worker) otherClusterRowsLocked(view *fsm.View, add func(*fsmpb.Certificate)) {
	if !w.otherClusterSeen {
		return
	}
	is := w.link.unreachable.code == CodeOtherCluster
	w.otherClusterSeen = is || !w.link.ready
	for row := range view.CertificatesOn(w.key.provider, w.key.name) {
		if is || row.GetCode() == CodeOtherCluster {
			w.otherClusterSeen = true
			add(row)
		}
	}
}

// waitReasonLocked returns why a row cannot make progress. settled is false if it is too early to report the result, because
// the row's tasks have only just begun.
func (w *worker) waitReasonLocked(
	row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud, now time.Time,
) (kind fsmpb.CertificateObservation_Kind, why reason, settled bool) {
	kind = fsmpb.CertificateObservation_KIND_WAITING
	why, began := w.tasksOf(row, now)
	if w.link.unreachable.code != "" {
		why = w.link.unreachable
	}
	switch noKey := w.keys.reason(keyIDOf(cloud)); {
	case row.GetRemoving() && why.code != "" && (row.GetCode() == CodeStuck || now.Sub(began) > w.cfg.StuckAfter):
		return fsmpb.CertificateObservation_KIND_STUCK, stuck(why), true
	case !row.GetRemoving() && noKey.code != "":
		why = noKey
	}
	return kind, why, why.code != "" || now.Sub(began) > reportAfter || w.link.ready && row.GetCode() == CodeOtherCluster
}

// tasksOf returns why the tasks of a row are waiting, and when the oldest of them began. If several tasks have a wait reason,
// it returns the first one that it finds.
func (w *worker) tasksOf(row *fsmpb.Certificate, now time.Time) (why reason, began time.Time) {
	began = now
	for _, kind := range []taskKind{taskRemoval, taskCertificate, taskObjects} {
		t := w.tasks[taskKey{keyOf(row), kind, row.GetGeneration()}]
		if t == nil {
			continue
		}
		if t.began.Before(began) {
			began = t.began
		}
		if why.code == "" {
			why = t.reason
		}
	}
	return why, began
}

// stuck returns the reason for a removal that has been failing for longer than StuckAfter.
func stuck(why reason) reason { return reason{CodeStuck, why.code + ": " + why.detail} }

// otherReason returns the wait reason of another task for the same row, or the zero value if no such task is waiting.
func (t *task) otherReason() reason {
	w := t.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, kind := range []taskKind{taskCertificate, taskObjects} {
		if o := w.tasks[taskKey{t.key.rowKey, kind, t.key.generation}]; o != nil && o != t && o.reason.code != "" {
			return o.reason
		}
	}
	return reason{}
}
