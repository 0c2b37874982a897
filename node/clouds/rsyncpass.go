package clouds

import (
	"cmp"
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

// rsyncPass takes one step with each context of a cluster, toward one view of the state.
type rsyncPass struct {
	worker  rsyncRoute
	cluster *rsync.Cluster
	view    *fsm.View

	wanted    map[string]bool         // IDs
	replacing map[string]bool         // slots whose next context is neither applied nor failed
	unlimited map[cloudName]bool      // not all of its quotas are applied
	limiting  map[string]bool         // slots of quotas that are not applied
	replaced  map[string]rsync.Record // contexts that are patched, by the ID of the one that could not be created
	blocked   []*rsync.Context        // quotas that cannot be created
	remarks   map[cloudName][]string
	objects   map[cloudName]stage // installations and removals
	requests  map[cloudName]stage // removals of CSRs

	waiting bool
	health  reason
	err     error // no step follows it
}

type cloudName struct{ project, cloud string }

// stage is the progress of several contexts. Its zero value is done.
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

// install takes a step with a context that was begun, or else once an earlier stage is done.
func (p *rsyncPass) install(ctx context.Context, c *rsync.Context, earlier stage) stage {
	p.wanted[c.ID] = true
	if earlier.open && !p.cluster.Has(c.ID) || p.err != nil {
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

// removeObsolete removes contexts that are not wanted. A permission stays until its successor is
// applied or has failed, so that an update interrupts nobody; a quota until all new ones are applied.
func (p *rsyncPass) removeObsolete(ctx context.Context) {
	for _, r := range p.cluster.Records() {
		name := cloudName{r.Project, r.Cloud}
		switch {
		case p.err != nil, p.wanted[r.ID], p.replacing[r.Slot], isLimit(&r) && p.unlimited[name]:
		case r.Created: // the namespace stays, and may be used again
		case r.Generation > p.view.Meta().GetGeneration(): // an older backup was restored
		case r.Has(rsync.KindRequest):
			p.requests[name] = p.requests[name].and(p.note(p.cluster.Remove(ctx, r.ID)))
		default:
			p.objects[name] = p.objects[name].and(p.note(p.cluster.Remove(ctx, r.ID)))
		}
	}
}

// report records applied plans and finished removals.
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
			o = p.worker.removed(p.view, row, "no namespace is deleted through rsync")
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
