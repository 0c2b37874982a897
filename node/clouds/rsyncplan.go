package clouds

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/rsync"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// This file turns a cloud's plan (its desired objects) into AppContexts. These are the sets of
// Kubernetes objects that rsync, the deployment service of the EMCO orchestrator, applies.

const (
	// managedThroughRsync is the value of the managed-by label on objects that EMCO's rsync applies
	// for us. One Kubernetes cluster can be registered twice: through rsync and for direct access.
	// If both used the same label value, the drift check for direct access would take rsync's
	// objects for its own leftovers and delete them.
	managedThroughRsync = certificate.ManagedBy + "-rsync"
	kindResourceQuota   = "ResourceQuota"
	kindLimitRange      = "LimitRange"
)

func (it *rsyncIteration) newContext(row *fsmpb.Certificate, slot string, content ...any) *rsync.Context {
	return &rsync.Context{Record: rsync.Record{
		ID:      rsync.ID(it.view.Meta().GetClusterId(), it.worker.key.String(), slot, content),
		Project: row.GetProject(), Cloud: row.GetCloud(), Generation: row.GetGeneration(), Slot: slot,
	}}
}

// installNamespace takes the next step toward creating a namespace through EMCO's rsync. The
// argument rows has the records of the logical clouds that share the namespace. ours is set
// once the namespace is known to be one that we created for their project.
//
// The namespace's AppContext keeps its ID across revisions. Whether we created the namespace is
// stored under that ID, and a new ID would lose this fact.
func (it *rsyncIteration) installNamespace(
	ctx context.Context, name string, rows []*fsmpb.Certificate,
) (result combinedProgress, ours bool) {
	wanted := newNamespaceMeta()
	revision := uint64(0)
	granted := false
	for _, row := range rows {
		granted = granted || hasGrant(it.view, row)
		wanted.add(plannedMeta(cloudOf(it.view, row)))
		revision = max(revision, row.GetWanted())
	}
	wanted.applyDefaultLevel(nil)
	r := it.namespaceRecord(name)
	r.WantedFor = rows[0].GetProject() // Clouds of different projects never share a namespace.
	r.Version = rsync.ID(wanted.labels, revision)
	if len(wanted.annotations) > 0 {
		// Annotations enter the version only if there are any, so that a namespace without
		// annotations keeps the version that earlier releases gave it.
		r.Version = rsync.ID(r.Version, wanted.annotations)
	}
	it.wanted[r.ID] = true
	if it.err != nil {
		return combinedProgress{unfinished: true}, false
	}
	progress, err := it.cluster.ApplyNamespace(ctx, r, kubeclient.ApplyMeta{
		Name:        name,
		Labels:      wanted.labels,
		Annotations: wanted.annotations,
	}, granted)
	for _, row := range rows {
		own := plannedMeta(cloudOf(it.view, row))
		it.remarks[cloudName{row.GetProject(), row.GetCloud()}] = slices.Concat(
			rsyncRemarks(remarkOnLabels, "label", own.labels, wanted.labels, progress.Labels),
			rsyncRemarks(remarkOnAnnotations, "annotate", own.annotations, wanted.annotations, progress.Annotations),
		)
	}
	return it.recordProgress(progress, err), progress.Ours
}

// rsyncRemarks returns notes for the operator about labels, or annotations, that differ from what a
// cloud wants. own is what this cloud wants, all is what all clouds in its namespace want together,
// and set is what was set on the namespace. verb is the kubectl command that changes them.
func rsyncRemarks(
	remark func(string, map[string]string) []string, verb string, own, all, set map[string]string,
) []string {
	why := ", because through rsync Keysteward changes only a namespace that it is known to have created " +
		"(use kubectl " + verb + ")"
	others := differingLabels(own, all)
	return slices.Concat(
		remark("are not set"+why, withoutKeysOf(differingLabels(own, set), others)),
		remark("are not removed"+why, withoutKeysOf(set, all)),
		remark(overruledRemark, others),
	)
}

// planContexts splits a cloud's plan into AppContexts: one for each limit, and one for each binding
// together with its role. They are kept small because rsync abandons an AppContext at the first
// object that fails.
//
// Each revision of the plan gets new AppContexts, and each object's name ends with the ID of its
// AppContext. So a delayed call for an old AppContext cannot touch a current object.
func (it *rsyncIteration) planContexts(row *fsmpb.Certificate) (limits, access []*rsync.Context, err error) {
	list, err := policyObjects(ownerOf(it.view, row), cloudOf(it.view, row), nil)
	if err != nil {
		return nil, nil, err
	}
	byName := make(map[string][]*kubeclient.ApplyConfiguration)
	for i := range list {
		byName[list[i].name] = append(byName[list[i].name], list[i].configuration())
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		objects := byName[name]
		c := it.newContext(row, objects[0].Kind+" "+path.Join(objects[0].Metadata.Namespace, name),
			objects, row.GetWanted())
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

func isLimit(r *rsync.Record) bool { return r.Has(kindResourceQuota) || r.Has(kindLimitRange) }

// installLimit installs one of a cloud's ResourceQuotas, or the LimitRange that sets its default
// resources. It creates a new object, unless replaceBlocked has chosen an old object to patch
// instead.
func (it *rsyncIteration) installLimit(
	ctx context.Context, c *rsync.Context, namespace combinedProgress,
) combinedProgress {
	name := cloudName{c.Project, c.Cloud}
	old, inPlace := it.replaced[c.ID]
	if inPlace {
		c = c.InPlaceOf(old)
		object, kind, _ := strings.Cut(c.Resources[0], "+")
		it.remarks[name] = append(it.remarks[name], "rsync could not create another "+kind+" and patched "+object+
			"; it does not report whether the cluster accepts a patch: check it with kubectl")
	}
	result := it.install(ctx, c, namespace)
	it.pendingLimits[c.Slot] = result.unfinished
	if !inPlace && result.why.code != "" && it.cluster.Has(c.ID) {
		it.blocked = append(it.blocked, c)
	}
	return result
}

// replaceBlocked handles the quotas and limit ranges that cannot be created, for example because a
// quota limits the number of quotas. Instead of creating such an object, it patches an obsolete
// object of the same cloud and kind. It does not delete the obsolete object to make room, because
// that would leave the namespace without limits. Patching is only a fallback, because rsync reports
// success even if the cluster rejects a patch.
func (it *rsyncIteration) replaceBlocked(ctx context.Context) {
	for _, c := range it.blocked {
		_, kind, _ := strings.Cut(c.Resources[0], "+")
		isUnsuitable := func(r rsync.Record) bool { return !it.isReplaceable(&r, c) || !r.Has(kind) }
		for _, r := range slices.DeleteFunc(it.cluster.Records(), isUnsuitable) {
			if it.err != nil {
				return
			}
			var exists bool
			exists, it.err = it.cluster.Exists(ctx, r.ID)
			if exists {
				it.install(ctx, c.InPlaceOf(r), combinedProgress{})
				break
			}
		}
	}
}

// isReplaceable reports whether the old AppContext r may be overwritten with the new quota or limit
// range in c. It requires that r is obsolete and belongs to the same cloud. If r is an earlier
// revision of c, that is enough. If r holds a different limit, r must stay in force for as long as
// its own successor waits to be applied.
func (it *rsyncIteration) isReplaceable(r *rsync.Record, c *rsync.Context) bool {
	return !it.wanted[r.ID] && r.Project == c.Project && r.Cloud == c.Cloud && r.Generation <= c.Generation &&
		(r.Slot == c.Slot || !it.pendingLimits[r.Slot])
}
