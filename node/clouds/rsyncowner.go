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
	// A cloud must not even label a namespace that was created for another project.
	project, created := it.cluster.CreatedFor(id)
	rows = slices.DeleteFunc(rows, func(row *fsmpb.Certificate) bool {
		isOthers := created && project != row.GetProject() && !hasGrant(it.view, row)
		if isOthers {
			it.withhold(row)
		}
		return isOthers
	})
	if len(rows) == 0 {
		return
	}
	namespace, ours := it.installNamespace(ctx, name, rows)
	for _, row := range rows {
		// While the creation is tried again, a cloud that was refused stays so.
		isRefused := !ours && (!namespace.unfinished || row.GetCode() == CodeNamespaceNotOwned)
		failed := true
		if isRefused && !hasGrant(it.view, row) {
			it.withhold(row)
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
// any that exist are removed.
func (it *rsyncIteration) withhold(row *fsmpb.Certificate) {
	why := explain(notOwnedError(cloudOf(it.view, row), it.worker.key))
	why.detail = truncateDetail(why.detail + " (through rsync, a namespace that cannot be created looks the same)")
	name := cloudName{row.GetProject(), row.GetCloud()}
	it.objects[name] = it.objects[name].merge(combinedProgress{true, why})
}
