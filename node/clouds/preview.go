package clouds

import (
	"context"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var volumeClaims = core.SchemeGroupVersion.WithResource("persistentvolumeclaims")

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

// NamespaceFate previews the termination of a cloud in one cluster. row is the cloud's main
// progress record for that cluster. keep is set if the termination asks to keep the namespace.
func (c *Controller) NamespaceFate(
	ctx context.Context, view *fsm.View, row *fsmpb.Certificate, keep bool,
) NamespaceFate {
	keep = keep || fsm.KeepsNamespace(cloudOf(view, row))
	switch {
	case keep && !row.GetRemoving():
		return NamespaceFate{Reason: keptOnRequest}
	case rsyncOf(view, clusterOf(row)) != nil:
		return NamespaceFate{Reason: keptThroughRsync}
	}
	preview, err := c.previewNamespace(ctx, row)
	switch {
	case keep && preview.Reason != alreadyDeleting && preview.Reason != doesNotExist:
		return NamespaceFate{
			Reason: keptOnRequest + ", but the unfinished removal may already have begun to delete it",
		}
	case err != nil:
		return NamespaceFate{
			Deleted: true,
			Reason:  "only if Keysteward created it, which cannot be checked now: " + explain(err).detail,
		}
	}
	return preview
}

func (c *Controller) previewNamespace(ctx context.Context, row *fsmpb.Certificate) (NamespaceFate, error) {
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
	kept, err := w.reasonToKeep(ctx, conn, view, n, usedBy)
	if err != nil || kept != "" {
		return NamespaceFate{Reason: kept}, err
	}
	preview := NamespaceFate{Deleted: true}
	claims, err := conn.metadata.Resource(volumeClaims).Namespace(n.Name).List(ctx, metav1.ListOptions{})
	if err != nil {
		preview.Reason = "its volume claims cannot be listed: " + explain(err).detail
		return preview, nil
	}
	for i := range claims.Items {
		preview.VolumeClaims = append(preview.VolumeClaims, claims.Items[i].Name)
	}
	return preview, nil
}
