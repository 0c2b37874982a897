package clouds

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
)

// remove deletes a cloud's objects of all generations from the cluster. It then records the success
// in the replicated state.
func (t *cloudTask) remove(ctx context.Context, c *clusterConnection) error {
	view, row, cloud, ok := t.current()
	if !ok || !wantsRemoval(row) {
		return nil
	}
	if !t.onlyNamespaceLeft && !t.worker.hasOtherReference(view, row) {
		release, err := acquire(ctx, t.worker.withdrawalSlots)
		if err != nil {
			return err
		}
		err = t.removeAll(ctx, c, view.Meta().GetGeneration())
		release()
		if err != nil {
			return err
		}
		t.onlyNamespaceLeft = true
	}
	kept := keptAsForeign
	foreign, err := t.worker.isForeign(ctx, c, cloud)
	if err == nil && !foreign {
		kept, err = t.worker.releaseNamespace(ctx, c, cloud.GetNamespace(), t.mayDeleteVolumes())
	}
	if err == nil && !foreign {
		kept, err = t.worker.unbindUsers(ctx, c, row, kept)
	}
	if err != nil {
		return err
	}
	if failpoint.Enabled {
		failpoint.Reach(PointCloudRemoved)
	}
	if err := t.recordResult(ctx, t.worker.removalObservation(view, row, kept)); err != nil {
		return err
	}
	t.worker.countMembers(row, &accountRoster{})
	t.worker.checkDriftSoon()
	t.worker.log.Info("logical cloud removed from cluster", t.logAttrs()...)
	return nil
}

// mayDeleteVolumes reads the current state, because an operator can give or withdraw that order
// while the cloud's other objects are being deleted.
func (t *cloudTask) mayDeleteVolumes() bool {
	_, row, cloud, ok := t.current()
	return ok && wantsRemoval(row) && fsm.MayDeleteVolumes(cloud, row)
}

// removalObservation builds the progress report that marks a cloud's removal from the cluster as
// finished. The argument kept says why the namespace was not deleted, or is empty. The report may
// include that reason as a note for the operator.
func (w *clusterWorker) removalObservation(
	view *fsm.View, row *fsmpb.Certificate, kept string,
) *fsmpb.CertificateObservation {
	o := newObservation(row, fsmpb.CertificateObservation_KIND_REMOVED, reason{})
	hasOutcomes := view.Meta().GetFeatureLevel() >= fsm.ReturnLevel
	switch {
	case w.hasOtherReference(view, row), !hasOutcomes && (kept == "" || kept == keptAsForeign):
	case kept == "":
		o.NamespaceOutcome = fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_DELETED
	case kept == keptAsForeign: // That is no surprise, so it gets no remark.
		o.NamespaceOutcome = fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_NOT_OWNED
	default:
		o.Remarks = []string{
			truncateDetail("namespace " + cloudOf(view, row).GetNamespace() + " was kept with its content: " + kept),
		}
	}
	return o
}

// hasOtherReference reports whether a logical cloud still uses this Kubernetes cluster although one
// of its references to the cluster (row) is being removed. For example, renaming a reference
// removes the old one and adds a new one to the same cluster.
func (w *clusterWorker) hasOtherReference(view *fsm.View, row *fsmpb.Certificate) bool {
	matching := w.matchingClusters(view)
	for other := range view.Certificates(row.GetProject(), row.GetCloud()) {
		if !other.GetRemoving() && matching[clusterOf(other)] == sameCluster {
			return true
		}
	}
	return false
}

// removeAll deletes the cloud's objects and CSRs whose generation is at most upTo.
func (t *cloudTask) removeAll(ctx context.Context, c *clusterConnection, upTo uint64) error {
	err := t.eachObject(ctx, c, resources,
		func(id objectID, found *metav1.PartialObjectMetadata, generation uint64) error {
			if generation > upTo {
				t.worker.log.Warn("skipping object that is newer than the cluster state",
					"object", id.String(), "generation", generation)
				return nil
			}
			return c.deleteObject(ctx, id, found)
		})
	if err != nil {
		return err
	}
	view, row, _, ok := t.current()
	if !ok {
		return nil
	}
	list, err := c.listRequests(ctx, metav1.ListOptions{
		LabelSelector: c.selector + "," + certificate.LabelCloud + "=" + ownerOf(view, row).CloudID(),
	})
	if err != nil {
		return fmt.Errorf("list CSRs: %w", err)
	}
	for i := range list.Items {
		found := &list.Items[i]
		if generationOf(found) > upTo {
			continue
		}
		if err := c.deleteObject(ctx, objectID{requestsResource, "", found.Name}, found); err != nil {
			return err
		}
	}
	return nil
}
