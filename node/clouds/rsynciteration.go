package clouds

import (
	"cmp"
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

// rsyncIteration is one iteration of the loop that reconciles logical clouds through rsync, EMCO's
// deployment service. rsync works on AppContexts ("contexts"): sets of Kubernetes objects that are
// passed to it through etcd. An iteration takes one view of the replicated state, and moves each
// AppContext of the Kubernetes cluster one step closer to that view.
//
// Each revision of a cloud's plan gets new AppContexts. Record.Slot links the old and the new
// AppContext of the same planned object, such as a quota: it is the object's name, which stays the
// same across revisions.
type rsyncIteration struct {
	worker  rsyncRoute
	cluster *rsync.Cluster
	view    *fsm.View

	// wanted has the IDs of the AppContexts that should exist according to the replicated state.
	wanted map[string]bool
	// replacing marks the permissions whose new AppContext rsync is still working on. Their old
	// AppContext is kept until the new one is applied or fails. The key is Record.Slot.
	replacing map[string]bool
	// awaitingLimits marks the clouds that still wait for their namespace, a quota or a limit range
	// to be applied. Their old quotas and limit ranges must not be removed yet.
	awaitingLimits map[cloudName]bool
	// pendingLimits marks, by Record.Slot, the quotas and limit ranges that are not applied yet.
	pendingLimits map[string]bool
	// replaced tracks the new quotas and limit ranges that could not be created, and are patched
	// into an old object instead. It maps the ID of the new AppContext to the old AppContext that
	// is patched.
	replaced map[string]rsync.Record
	// blocked has the AppContexts of the quotas and limit ranges that rsync failed to create.
	blocked []*rsync.Context
	remarks map[cloudName][]string
	// objects has the progress of each cloud's installations and removals, except for CSRs.
	objects map[cloudName]combinedProgress
	// requests has, for each cloud, the progress of deleting its CSRs.
	requests map[cloudName]combinedProgress

	// waiting is set if there is unfinished work, so that the next iteration should follow soon.
	waiting bool
	health  reason
	// err is the first error that occurred. Once it is set, this iteration takes no further steps.
	err error
}

type cloudName struct{ project, cloud string }

// combinedProgress is the combined progress of several AppContexts. The zero value means that all
// of them are done.
type combinedProgress struct {
	unfinished bool
	why        reason
}

func (s combinedProgress) merge(other combinedProgress) combinedProgress {
	return combinedProgress{s.unfinished || other.unfinished, cmp.Or(s.why, other.why)}
}

// pending reports whether work is still in progress, and none of it has failed.
func (s combinedProgress) pending() bool { return s.unfinished && s.why.code == "" }

func newRsyncIteration(w rsyncRoute, cluster *rsync.Cluster) *rsyncIteration {
	it := &rsyncIteration{
		worker:         w,
		cluster:        cluster,
		view:           w.session.View(),
		wanted:         make(map[string]bool),
		replacing:      make(map[string]bool),
		awaitingLimits: make(map[cloudName]bool),
		objects:        make(map[cloudName]combinedProgress),
		requests:       make(map[cloudName]combinedProgress),
		pendingLimits:  make(map[string]bool),
		replaced:       make(map[string]rsync.Record),
		remarks:        make(map[cloudName][]string),
	}
	for _, r := range cluster.Records() {
		if isLimit(&r) && r.Version != "" && !r.Retired && !r.Emptied {
			it.replaced[r.Version] = r
		}
	}
	return it
}

func (it *rsyncIteration) run(ctx context.Context) {
	tasks := it.worker.syncTasks(it.view)
	it.waiting = len(tasks) > 0
	for _, t := range tasks {
		if t.key.kind == taskCertificate && it.err == nil {
			it.advanceCertificate(ctx, t)
		}
	}
	byNamespace := make(map[string][]*fsmpb.Certificate)
	for row := range it.view.CertificatesOn(it.worker.key.provider, it.worker.key.name) {
		if cloud := cloudOf(it.view, row); row.GetWanted() != 0 && !row.GetRemoving() {
			byNamespace[cloud.GetNamespace()] = append(byNamespace[cloud.GetNamespace()], row)
		}
	}
	for name, rows := range byNamespace {
		it.applyInNamespace(ctx, name, rows)
	}
	it.replaceBlocked(ctx)
	it.removeObsolete(ctx)
	if it.err == nil {
		it.err = it.report(ctx, tasks)
	}
}

// install advances the installation of an AppContext by one step. The argument earlier is the
// progress of its prerequisites. A new AppContext is not written to etcd until they are done.
func (it *rsyncIteration) install(ctx context.Context, c *rsync.Context, earlier combinedProgress) combinedProgress {
	it.wanted[c.ID] = true
	awaitsEarlierStage := earlier.unfinished && !it.cluster.Has(c.ID)
	if awaitsEarlierStage || it.err != nil {
		return combinedProgress{true, earlier.why}
	}
	return it.recordProgress(it.cluster.Install(ctx, c))
}

func (it *rsyncIteration) recordProgress(progress rsync.Progress, err error) combinedProgress {
	if progress.Done {
		return combinedProgress{}
	}
	it.err = err
	it.waiting = true
	if progress.Unreachable {
		it.health = reason{CodeUnreachable, "rsync cannot reach the cluster"}
	}
	if progress.Problem != "" {
		return combinedProgress{true, reason{CodeApplyFailed, truncateDetail(progress.Problem)}}
	}
	return combinedProgress{unfinished: true}
}

// applyPlan installs the quotas, then the permissions.
func (it *rsyncIteration) applyPlan(
	ctx context.Context, row *fsmpb.Certificate, namespace combinedProgress,
) combinedProgress {
	limits, access, err := it.planContexts(row)
	all := namespace.merge(combinedProgress{err != nil, explain(err)})
	name := cloudName{row.GetProject(), row.GetCloud()}
	earlier := namespace
	for _, c := range limits {
		quota := it.installLimit(ctx, c, namespace)
		all = all.merge(quota)
		if quota.pending() {
			earlier = quota
		}
	}
	it.awaitingLimits[name] = it.awaitingLimits[name] || all.unfinished
	for _, c := range access {
		permission := it.install(ctx, c, earlier)
		it.replacing[c.Slot] = permission.pending()
		all = all.merge(permission)
	}
	it.objects[name] = it.objects[name].merge(all)
	return all
}

// removeObsolete removes the AppContexts that are no longer wanted. An old permission stays until
// its replacement has been applied or has failed, so that an update does not interrupt users. An
// old quota stays until all new quotas are applied.
func (it *rsyncIteration) removeObsolete(ctx context.Context) {
	for _, r := range it.cluster.Records() {
		name := cloudName{r.Project, r.Cloud}
		switch {
		case it.err != nil, it.wanted[r.ID], it.replacing[r.Slot], isLimit(&r) && it.awaitingLimits[name]:
		case r.Created:
			// A namespace that we created stays, and may be used again.
		case r.Generation > it.view.Meta().GetGeneration():
			// A generation ahead of the state's counter means that an older backup was restored.
			// The AppContext may be in use, so keep it.
		case r.Has(rsync.KindRequest):
			it.requests[name] = it.requests[name].merge(it.recordProgress(it.cluster.Remove(ctx, r.ID)))
		default:
			it.objects[name] = it.objects[name].merge(it.recordProgress(it.cluster.Remove(ctx, r.ID)))
		}
	}
}

// report records in the replicated state which clouds rsync has finished applying or removing.
func (it *rsyncIteration) report(ctx context.Context, tasks []*cloudTask) error {
	var seen []*fsmpb.CertificateObservation
	for _, t := range tasks {
		if t.key.kind == taskCertificate {
			continue
		}
		row := it.worker.rowIn(it.view, t.key.rowKey)
		name := cloudName{t.key.project, t.key.cloud}
		o := newObservation(row, fsmpb.CertificateObservation_KIND_APPLIED, t.siblingReason())
		result := it.objects[name]
		o.Revision = row.GetWanted()
		o.Remarks = it.remarks[name]
		if t.key.kind == taskRemoval {
			result = result.merge(it.requests[name])
			o = it.worker.removalObservation(it.view, row, keptThroughRsync)
		}
		if !result.unfinished {
			seen = append(seen, o)
			it.worker.log.Info("rsync finished", t.logAttrs("task", t.key.kind)...)
		}
		t.setReason(cmp.Or(result.why, it.slowReason(t)))
	}
	return it.worker.observer.observe(ctx, seen...)
}

func (it *rsyncIteration) slowReason(t *cloudTask) reason {
	if min(time.Since(t.began), time.Since(it.cluster.LastWrite)) < it.worker.cfg.SilentAfter {
		return reason{}
	}
	return reason{CodeRsync, "rsync has queued the AppContexts, but has not finished them: check its log"}
}
