package clouds

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/rsync"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

const (
	// managedThroughRsync is the value of the managed-by label on objects that EMCO's rsync applies for us. One Kubernetes
	// cluster can be registered twice: through rsync and for direct access. If both used the same label value, the drift
	// check for direct access would take rsync's objects for its own leftovers and delete them.
	managedThroughRsync = certificate.ManagedBy + "-rsync"
	kindResourceQuota   = "ResourceQuota"
	kindLimitRange      = "LimitRange"
)

func (p *rsyncPass) newContext(row *fsmpb.Certificate, slot string, content ...any) *rsync.Context {
	return &rsync.Context{Record: rsync.Record{
		ID:      rsync.ID(p.view.Meta().GetClusterId(), p.worker.key.String(), slot, content),
		Project: row.GetProject(), Cloud: row.GetCloud(), Generation: row.GetGeneration(), Slot: slot,
	}}
}

// installNamespace takes the next step toward creating a namespace through EMCO's rsync. The argument rows has the records of
// the logical clouds that share the namespace.
//
// The namespace's AppContext (the bundle of objects that rsync applies) keeps its ID across revisions. Whether we created the
// namespace is stored under that ID, and a new ID would lose this fact.
func (p *rsyncPass) installNamespace(ctx context.Context, name string, rows []*fsmpb.Certificate) (id string, result stage) {
	labels := make(map[string]string)
	revision := uint64(0)
	for _, row := range rows {
		maps.Copy(labels, fsm.PlannedSettings(cloudOf(p.view, row)).GetLabels())
		revision = max(revision, row.GetWanted())
	}
	r := p.newContext(nil, "namespace "+name).Record
	r.Version = rsync.ID(labels, revision)
	p.wanted[r.ID] = true
	if p.err != nil {
		return r.ID, stage{open: true}
	}
	progress, err := p.cluster.InstallNamespace(ctx, r, name, labels)
	const why = ", because through rsync Keysteward changes only a namespace that it is known to have created (use kubectl label)"
	for _, row := range rows {
		own := fsm.PlannedSettings(cloudOf(p.view, row)).GetLabels()
		others := differing(own, labels)
		p.remarks[cloudName{row.GetProject(), row.GetCloud()}] = slices.Concat(
			remarkOnLabels("are not set"+why, without(differing(own, progress.Labels), others)),
			remarkOnLabels("are not removed"+why, without(progress.Labels, labels)), remarkOnLabels(overruled, others),
		)
	}
	return r.ID, p.note(progress, err)
}

// planContexts splits a cloud's plan into AppContexts: one for each limit, and one for each binding together with its role.
// They are kept small because rsync abandons an AppContext at the first object that fails.
//
// Each revision of the plan gets new AppContexts, and each object's name ends with the ID of its AppContext. So a delayed
// call for an old AppContext cannot touch a current object.
func (p *rsyncPass) planContexts(row *fsmpb.Certificate) (limits, access []*rsync.Context, err error) {
	list, err := policyObjects(owner(p.view, row), cloudOf(p.view, row))
	if err != nil {
		return nil, nil, err
	}
	byName := make(map[string][]*kubeclient.ApplyConfiguration)
	for i := range list {
		byName[list[i].name] = append(byName[list[i].name], list[i].configuration())
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		objects := byName[name]
		c := p.newContext(row, objects[0].Kind+" "+path.Join(objects[0].Metadata.Namespace, name), objects, row.GetWanted())
		for _, o := range objects {
			o.Metadata.Name += "-" + c.ID
			o.Metadata.Labels[certificate.LabelManagedBy] = managedThroughRsync
			if o.RoleRef != nil && o.RoleRef.Name == name {
				o.RoleRef.Name = o.Metadata.Name
			}
			c.Add(o)
		}
		if isLimit(&c.Record) {
			limits = append(limits, c)
		} else {
			access = append(access, c)
		}
	}
	return limits, access, nil
}
