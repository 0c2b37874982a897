package clouds

import (
	"context"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

// rsync cannot read a namespace for us. A cloud without a grant therefore gets its objects only
// after rsync has created the namespace for the cloud's project, or has found that it still is the
// one that it created.

// applyInNamespace advances a namespace, and the plans of the clouds that may use it. rows has the
// records of the clouds that name the namespace.
func (it *rsyncIteration) applyInNamespace(ctx context.Context, name string, rows []*fsmpb.Certificate) {
	id := it.namespaceRecord(name).ID
	// A cloud must not even label a namespace that was created for another project. If no cloud may
	// use the namespace, only its creation is tried, because it may have been deleted.
	project, created := it.cluster.CreatedFor(id)
	isOthers := func(row *fsmpb.Certificate) bool {
		return created && project != row.GetProject() && !hasGrant(it.view, row)
	}
	if allowed := slices.DeleteFunc(slices.Clone(rows), isOthers); len(allowed) > 0 {
		for _, row := range rows {
			if isOthers(row) {
				it.withhold(row, id)
			}
		}
		rows = allowed
	}
	namespace, ours := it.installNamespace(ctx, name, rows)
	for _, row := range rows {
		// While the creation is tried again, a cloud that was refused stays so.
		isRefused := !ours && (!namespace.unfinished || row.GetCode() == CodeNamespaceNotOwned)
		failed := true
		if isRefused && !hasGrant(it.view, row) {
			it.withhold(row, id)
		} else {
			failed = it.applyPlan(ctx, row, namespace).why.code != ""
		}
		if failed && !namespace.unfinished {
			it.cluster.RetryNamespace(id)
		}
	}
}

func (it *rsyncIteration) namespaceRecord(name string) rsync.Record {
	return it.newContext(nil, "namespace "+name).Record
}

// withhold reports that a cloud may not use its namespace. Its AppContexts are then not wanted, so
// any that exist are removed. id is that of the namespace's AppContext.
func (it *rsyncIteration) withhold(row *fsmpb.Certificate, id string) {
	why := explain(notOwnedError(cloudOf(it.view, row), it.worker.key))
	hint := "through rsync, a namespace that cannot be created looks the same"
	if project, created := it.cluster.CreatedFor(id); created && project == row.GetProject() {
		hint = "it once created a namespace of this name, but the proof, RoleBinding " + rsync.MarkerName(id) +
			", is missing there: the binding was deleted, or the namespace was replaced"
	}
	why.detail = truncateDetail(why.detail + " (" + hint + ")")
	name := cloudName{row.GetProject(), row.GetCloud()}
	it.objects[name] = it.objects[name].merge(combinedProgress{true, why})
}
