package clouds

import (
	"cmp"
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

// rsyncPass is one iteration of the loop that reconciles logical clouds through rsync, EMCO's deployment service. rsync works
// on AppContexts ("contexts"): sets of Kubernetes objects that are passed to it through etcd. An iteration takes one view of
// the replicated state, and moves each AppContext of the Kubernetes cluster one step closer to that view.
//
// Each revision of a cloud's plan gets new AppContexts. Record.Slot links the old and the new AppContext of the same planned
// object, such as a quota: it is the object's name, which stays the same across revisions.
type rsyncPass struct {
	worker  rsyncRoute
	cluster *rsync.Cluster
	view    *fsm.View

	// wanted has the IDs of the AppContexts that should exist according to the replicated state.
	wanted map[string]bool
	// replacing marks the permissions whose new AppContext rsync is still working on. Their old AppContext is kept until the
	// new one is applied or fails. The key is Record.Slot.
	replacing map[string]bool
	// unlimited marks the clouds that still wait for their namespace, a quota or a limit range to be applied. Their old
	// quotas and limit ranges must not be removed yet.
	unlimited map[cloudName]bool
	// limiting marks, by Record.Slot, the quotas and limit ranges that are not applied yet.
	limiting map[string]bool
	// replaced tracks the new quotas and limit ranges that could not be created, and are patched into an old object instead.
	// It maps the ID of the new AppContext to the old AppContext that is patched.
	replaced map[string]rsync.Record
	// blocked has the AppContexts of the quotas and limit ranges that rsync failed to create.
	blocked []*rsync.Context
	remarks map[cloudName][]string
	// objects has the progress of each cloud's installations and removals, except for CSRs.
	objects map[cloudName]stage
	// requests has, for each cloud, the progress of deleting its CSRs.
	requests map[cloudName]stage

	waiting bool
	health  reason
	// err is the first error that occurred. Once it is set, this iteration takes no further steps.
	err error
}

type cloudName struct{ project, cloud string }

// stage is the combined progress of several AppContexts. The zero value means that all of them are done.
type stage struct {
	open bool
	why  reason
}

func (s stage) and(other stage) stage { return stage{s.open || other.open, cmp.Or(s.why, other.why)} }

func (s stage) pending() bool { return s.open && s.why.code == "" }

func newRsyncPass(w rsyncRoute, cluster *rsync.Cluster) *rsyncPass {
	p := &rsyncPass{
		worker: w, cluster: cluster, view: w.session.View(), wanted: make(map[string]bool), replacing: make(map[string]bool),
		unlimited: make(map[cloudName]bool), objects: make(map[cloudName]stage), requests: make(map[cloudName]stage),
		limiting: make(map[string]bool), replaced: make(map[string]rsync.Record), remarks: make(map[cloudName][]string),
	}
	for _, r := range cluster.Records() {
		if isLimit(&r) && r.Version != "" && !r.Retired && !r.Emptied {
			p.replaced[r.Version] = r
		}
	}
	return p
}

func (p *rsyncPass) run(ctx context.Context) {
	tasks := p.worker.passiveTasks(p.view)
	p.waiting = len(tasks) > 0
	for _, t := range tasks {
		if t.key.kind == taskCertificate && p.err == nil {
			p.certify(ctx, t)
		}
	}
	byNamespace := make(map[string][]*fsmpb.Certificate)
	for row := range p.view.CertificatesOn(p.worker.key.provider, p.worker.key.name) {
		if cloud := cloudOf(p.view, row); row.GetWanted() != 0 && !row.GetRemoving() {
			byNamespace[cloud.GetNamespace()] = append(byNamespace[cloud.GetNamespace()], row)
		}
	}
	for name, rows := range byNamespace {
		id, namespace := p.installNamespace(ctx, name, rows)
		for _, row := range rows {
			if p.applyPlan(ctx, row, namespace).why.code != "" && !namespace.open {
				p.cluster.RetryNamespace(id)
			}
		}
	}
	p.replaceBlocked(ctx)
	p.removeObsolete(ctx)
	if p.err == nil {
		p.err = p.report(ctx, tasks)
	}
}

// install advances the installation of an AppContext by one step. The argument earlier is the progress of its prerequisites. A
// new AppContext is not written to etcd until they are done.
func (p *rsyncPass) install(ctx context.Context, c *rsync.Context, earlier stage) stage {
	p.wanted[c.ID] = true
	awaitsEarlierStage := earlier.open && !p.cluster.Has(c.ID)
	if awaitsEarlierStage || p.err != nil {
		return stage{true, earlier.why}
	}
	return p.note(p.cluster.Install(ctx, c))
}

func (p *rsyncPass) note(progress rsync.Progress, err error) stage {
	if progress.Done {
		return stage{}
	}
	p.err = err
	p.waiting = true
	if progress.Unreachable {
		p.health = reason{CodeUnreachable, "rsync cannot reach the cluster"}
	}
	if progress.Problem != "" {
		return stage{true, reason{CodeApplyFailed, shorten(progress.Problem)}}
	}
	return stage{open: true}
}

// applyPlan installs the quotas, then the permissions.
func (p *rsyncPass) applyPlan(ctx context.Context, row *fsmpb.Certificate, namespace stage) stage {
	limits, access, err := p.planContexts(row)
	all := namespace.and(stage{err != nil, explain(err)})
	name := cloudName{row.GetProject(), row.GetCloud()}
	earlier := namespace
	for _, c := range limits {
		quota := p.installLimit(ctx, c, namespace)
		all = all.and(quota)
		if quota.pending() {
			earlier = quota
		}
	}
	p.unlimited[name] = p.unlimited[name] || all.open
	for _, c := range access {
		permission := p.install(ctx, c, earlier)
		p.replacing[c.Slot] = permission.pending()
		all = all.and(permission)
	}
	p.objects[name] = p.objects[name].and(all)
	return all
}

// removeObsolete removes the AppContexts that are no longer wanted. An old permission stays until its replacement has been
// applied or has failed, so that an update does not interrupt users. An old quota stays until all new quotas are applied.
func (p *rsyncPass) removeObsolete(ctx context.Context) {
	for _, r := range p.cluster.Records() {
		name := cloudName{r.Project, r.Cloud}
		switch {
		case p.err != nil, p.wanted[r.ID], p.replacing[r.Slot], isLimit(&r) && p.unlimited[name]:
		case r.Created: // A namespace that we created stays, and may be used again.
		// A generation ahead of the state's counter means that an older backup was restored. The AppContext may be in use, so
		// keep it.
		case r.Generation > p.view.Meta().GetGeneration():
		case r.Has(rsync.KindRequest):
			p.requests[name] = p.requests[name].and(p.note(p.cluster.Remove(ctx, r.ID)))
		default:
			p.objects[name] = p.objects[name].and(p.note(p.cluster.Remove(ctx, r.ID)))
		}
	}
}

// report records in the replicated state which clouds rsync has finished applying or removing.
func (p *rsyncPass) report(ctx context.Context, tasks []*task) error {
	var seen []*fsmpb.CertificateObservation
	for _, t := range tasks {
		if t.key.kind == taskCertificate {
			continue
		}
		row := p.worker.rowIn(p.view, t.key.rowKey)
		name := cloudName{t.key.project, t.key.cloud}
		o := newObservation(row, fsmpb.CertificateObservation_KIND_APPLIED, t.otherReason())
		result := p.objects[name]
		o.Revision = row.GetWanted()
		o.Remarks = p.remarks[name]
		if t.key.kind == taskRemoval {
			result = result.and(p.requests[name])
			o = p.worker.removed(p.view, row, keptThroughRsync)
		}
		if !result.open {
			seen = append(seen, o)
			p.worker.log.Info("rsync finished", t.logAttrs("task", t.key.kind)...)
		}
		t.setReason(cmp.Or(result.why, p.slow(t)))
	}
	return p.worker.observer.observe(ctx, seen...)
}

func (p *rsyncPass) slow(t *task) reason {
	if min(time.Since(t.began), time.Since(p.cluster.LastWrite)) < p.worker.cfg.SilentAfter {
		return reason{}
	}
	return reason{CodeRsync, "rsync has queued the AppContexts, but has not finished them: check its log"}
}
