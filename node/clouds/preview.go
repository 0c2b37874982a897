package clouds

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These are the values of NamespaceFate.Reason if a termination can make no difference to the
// namespace.
const (
	alreadyDeleting = "Kubernetes is already deleting it, so it cannot be kept"
	doesNotExist    = "it does not exist"
)

// NamespaceFate says what the termination of a cloud would do to its namespace in one Kubernetes
// cluster.
type NamespaceFate struct {
	// Deleted is also set if the cluster cannot be read, and a deletion cannot be ruled out.
	Deleted bool
	// Reason says why the namespace stays or cannot be kept, or what could not be read.
	Reason string
	// VolumeClaims names the PersistentVolumeClaims that are deleted with the namespace.
	VolumeClaims []string
}

// RemovalOptions are what a request says about the namespace. At most one of them is set.
type RemovalOptions struct{ Keep, Delete bool }

// NamespaceFate previews the termination of a cloud in one cluster. row is the cloud's main
// progress record for that cluster.
func (c *Controller) NamespaceFate(
	ctx context.Context, view *fsm.View, row *fsmpb.Certificate, o RemovalOptions,
) NamespaceFate {
	cloud := cloudOf(view, row)
	keep := o.Keep || fsm.KeepsNamespace(cloud)
	withVolumes := o.Delete || cloud.GetDeleteNamespace()
	if cloud.GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATING {
		// The running termination continues. In any other state, a new one replaces a row's order.
		withVolumes = o.Delete || fsm.MayDeleteVolumes(cloud, row)
	}
	switch {
	case keep && !row.GetRemoving():
		return NamespaceFate{Reason: keptOnRequest}
	case rsyncOf(view, clusterOf(row)) != nil:
		return NamespaceFate{Reason: keptThroughRsync}
	}
	preview, err := c.previewNamespace(ctx, row, withVolumes)
	switch {
	case keep && preview.Reason != alreadyDeleting && preview.Reason != doesNotExist:
		return NamespaceFate{
			Reason: keptOnRequest + ", but the unfinished removal may already have begun to delete it",
		}
	case err != nil:
		condition := "only if Keysteward created it and it has no volume claims"
		if withVolumes {
			condition = "only if Keysteward created it"
		}
		return NamespaceFate{
			Deleted: true,
			Reason:  condition + ", which cannot be checked now: " + explain(err).detail,
		}
	}
	return preview
}

func (c *Controller) previewNamespace(
	ctx context.Context, row *fsmpb.Certificate, withVolumes bool,
) (NamespaceFate, error) {
	w, err := c.worker(ctx, clusterOf(row))
	if err != nil {
		return NamespaceFate{}, err
	}
	conn, view, err := c.connection(ctx, w.key)
	if err != nil {
		return NamespaceFate{}, err
	}
	n, err := conn.core.Namespaces().Get(ctx, cloudOf(view, row).GetNamespace(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return NamespaceFate{Reason: doesNotExist}, nil
	}
	if err != nil {
		return NamespaceFate{}, err
	}
	if !mayUse(view, cloudOf(view, row), w.key, n) {
		return NamespaceFate{Reason: keptAsNotOwned}, nil
	}
	if n.DeletionTimestamp != nil {
		return NamespaceFate{Deleted: true, Reason: alreadyDeleting}, nil
	}
	_, usedBy := w.mergedNamespaceMeta(view, n.Name, cloudName{row.GetProject(), row.GetCloud()})
	kept, err := w.reasonToKeep(ctx, conn, view, n, usedBy, withVolumes)
	if err == nil && kept.forVolumes {
		// If the preview has run out of time, the removal may still be able to list the claims.
		err = ctx.Err()
	}
	if err != nil || kept.text != "" {
		return NamespaceFate{Reason: kept.text}, err
	}
	preview := NamespaceFate{Deleted: true}
	if withVolumes {
		preview.VolumeClaims, err = conn.volumeClaims(ctx, n.Name)
	}
	if err != nil {
		preview.Reason = claimsUnknown(err)
	}
	return preview, nil
}
