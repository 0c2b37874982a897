package clouds

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// reportEvery is the time between two checks for changed reasons.
	reportEvery = 500 * time.Millisecond
	// A cloud's wait reason in one cluster is updated at most this often.
	reportPause = 3 * time.Second
	// A new task gets this long to fail before the old wait reason is cleared.
	reportAfter = 300 * time.Millisecond
)

// reportReasons keeps the replicated state informed of why clouds cannot make progress in this
// cluster. It writes only the reasons that have changed.
func (w *clusterWorker) reportReasons(ctx context.Context) {
	for sleep.UnlessCalled(ctx, reportEvery, nil) {
		if list := w.unreportedReasons(); len(list) > 0 {
			if err := w.observer.observe(ctx, list...); err != nil && ctx.Err() == nil {
				w.log.Debug("cannot report wait reasons", "error", err)
			}
		}
	}
}

// unreportedReasons works out why each logical cloud is currently waiting in this Kubernetes
// cluster. It returns an update (an observation) wherever the replicated state shows a different
// reason.
func (w *clusterWorker) unreportedReasons() []*fsmpb.CertificateObservation {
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
		key := rowKeyOf(row)
		if done[key] || len(list) == maxObservations {
			return
		}
		done[key] = true
		if _, recent := w.reportedAt[key]; recent {
			return
		}
		if row.IsRefused() {
			return // Keep showing why the CSR was denied or failed, until the cloud is updated.
		}
		cloud := cloudOf(view, row)
		kind, why, settled := w.waitReasonLocked(row, cloud, now)
		if settled && (why.code != row.GetCode() || why.detail != row.GetDetail()) {
			w.reportedAt[key] = now
			w.rowsWithWaitReason[key] = true
			list = append(list, newObservation(row, kind, why))
			if why.code != "" && why.code != row.GetCode() {
				w.log.Warn(
					"logical cloud is waiting", "certificate", key.String(), "code", why.code, "reason", why.detail)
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

// appendOutdatedLocked appends updates to list that clear stale wait reasons from certificate
// records. A task's wait reason and its result are proposed independently. If the reason reaches
// the Raft log last, finished work appears to be waiting.
//
// The records in seen may really be waiting, and are skipped. seen can be incomplete if list is
// full, but then nothing is appended.
func (w *clusterWorker) appendOutdatedLocked(
	list []*fsmpb.CertificateObservation, view *fsm.View, seen map[rowKey]bool,
) []*fsmpb.CertificateObservation {
	for key := range w.rowsWithWaitReason {
		switch row := w.rowIn(view, key); {
		case len(list) == maxObservations:
			return list
		case seen[key]:
		case row.GetCode() == "" || row.IsRefused():
			delete(w.rowsWithWaitReason, key)
		default:
			list = append(list, newObservation(row, fsmpb.CertificateObservation_KIND_WAITING, reason{}))
		}
	}
	return list
}

// otherClusterRowsLocked handles a registered address that now leads to a different Kubernetes
// cluster (CodeOtherCluster). It calls add for each certificate record on which this wait reason
// must be set or cleared. Unlike other reasons, it is reported even for logical clouds that have no
// work pending.
func (w *clusterWorker) otherClusterRowsLocked(view *fsm.View, add func(*fsmpb.Certificate)) {
	if !w.otherClusterSeen {
		return
	}
	isOtherCluster := w.connState.unreachable.code == CodeOtherCluster
	w.otherClusterSeen = isOtherCluster || !w.connState.ready
	for row := range view.CertificatesOn(w.key.provider, w.key.name) {
		if isOtherCluster || row.GetCode() == CodeOtherCluster {
			w.otherClusterSeen = true
			add(row)
		}
	}
}

// waitReasonLocked returns why a logical cloud cannot make progress in this Kubernetes cluster.
// settled is false if the cloud's tasks have no problem so far, but have only just begun and may
// still fail. The caller must not report such a result.
func (w *clusterWorker) waitReasonLocked(
	row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud, now time.Time,
) (kind fsmpb.CertificateObservation_Kind, why reason, settled bool) {
	kind = fsmpb.CertificateObservation_KIND_WAITING
	why, began := w.tasksOf(row, now)
	if why.code == CodeNamespaceNotOwned && fsm.HasNamespaceGrant(cloud, w.key.provider, w.key.name) {
		// The task has not run since the adoption. Commands stop waiting at this reason.
		why = reason{}
	}
	if w.connState.unreachable.code != "" {
		why = w.connState.unreachable
	}
	switch noKey := w.keys.reason(keyIDOf(cloud)); {
	case row.GetRemoving() && why.code != "" && (row.GetCode() == CodeStuck || now.Sub(began) > w.cfg.StuckAfter):
		return fsmpb.CertificateObservation_KIND_STUCK, stuckRemovalReason(why), true
	case !row.GetRemoving() && noKey.code != "":
		why = noKey
	}
	if _, repairing := w.drifted[rowKeyOf(row)]; repairing && why.code == "" && repairFails(row) {
		// A former leader may have recorded that this repair fails. Keep that reason until the
		// repair succeeds.
		return kind, why, false
	}
	clusterIsBack := w.connState.ready && row.GetCode() == CodeOtherCluster
	return kind, why, why.code != "" || now.Sub(began) > reportAfter || clusterIsBack
}

// tasksOf checks the running tasks for one certificate record (row): removal, issuing the
// certificate, and applying objects. It returns the first wait reason in that order, and the start
// time of the oldest task.
func (w *clusterWorker) tasksOf(row *fsmpb.Certificate, now time.Time) (why reason, began time.Time) {
	began = now
	for _, kind := range []taskKind{taskRemoval, taskCertificate, taskObjects} {
		t := w.tasks[taskKey{rowKeyOf(row), kind, row.GetGeneration()}]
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

// stuckRemovalReason returns the reason for a removal that has been failing for longer than
// StuckAfter.
func stuckRemovalReason(why reason) reason { return reason{CodeStuck, why.code + ": " + why.detail} }

// siblingReason returns why t's sibling task is waiting, or the zero value if it is not. Issuing a
// cloud's certificate and applying its objects are separate tasks, but they share one wait reason
// in the replicated state.
func (t *cloudTask) siblingReason() reason {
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
