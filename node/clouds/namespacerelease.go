package clouds

import (
	"context"
	"fmt"
	"strings"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// These are some of the reasons why a namespace outlives its cloud.
const (
	keptOnRequest    = "an operator asked to keep it"
	keptAsForeign    = "Keysteward did not create it"
	keptThroughRsync = "no namespace is deleted through rsync, and role bindings that users created there still give access"
)

// howToDelete ends the reason for which volume claims keep a namespace.
const howToDelete = "; its service accounts, and others to whom users gave rights there, keep their access; to delete it, give --delete-namespace with the removal, or use kubectl afterwards"

// maxNamedClaims is how many volume claims a reason names.
const maxNamedClaims = 3

var volumeClaims = core.SchemeGroupVersion.WithResource("persistentvolumeclaims")

// keepReason says why a namespace outlives its cloud. Its text is empty if it must be deleted.
type keepReason struct {
	text string
	// forVolumes is set if the only reason is that the namespace has, or may have, volume claims.
	forVolumes bool
}

// reasonToKeep is the only place that decides whether a namespace is deleted, for a removal, for
// its preview and for the drift check. usedBy is from [clusterWorker.mergedNamespaceMeta], and
// withVolumes from [fsm.MayDeleteVolumes].
func (w *clusterWorker) reasonToKeep(
	ctx context.Context, c *clusterConnection, view *fsm.View, n *core.Namespace, usedBy string, withVolumes bool,
) (keepReason, error) {
	text, err := w.reasonDespiteOrder(ctx, c, view, n, usedBy)
	if err != nil || text != "" || withVolumes || n.DeletionTimestamp != nil {
		return keepReason{text: text}, err
	}
	claims, err := c.volumeClaims(ctx, n.Name)
	switch {
	case err != nil:
		// Retrying would hold up the removal forever if the registered account lacks the right.
		text = claimsUnknown(err)
	case len(claims) > maxNamedClaims:
		text = fmt.Sprintf("it has volume claims (%s and %d more)",
			strings.Join(claims[:maxNamedClaims], ", "), len(claims)-maxNamedClaims)
	case len(claims) > 0:
		text = "it has volume claims (" + strings.Join(claims, ", ") + ")"
	default:
		return keepReason{}, nil
	}
	return keepReason{text: text + howToDelete, forVolumes: true}, nil
}

func claimsUnknown(err error) string {
	return "its volume claims cannot be listed: " + explain(err).detail
}

// volumeClaims returns the names of a namespace's PersistentVolumeClaims.
func (c *clusterConnection) volumeClaims(ctx context.Context, namespace string) (names []string, _ error) {
	list, err := c.metadata.Resource(volumeClaims).Namespace(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		names = append(names, list.Items[i].Name)
	}
	return names, nil
}

// reasonDespiteOrder returns why a namespace stays even if an operator has ordered its deletion, or
// "" if there is no such reason.
func (w *clusterWorker) reasonDespiteOrder(
	ctx context.Context, c *clusterConnection, view *fsm.View, n *core.Namespace, usedBy string,
) (string, error) {
	clusterID := view.Meta().GetClusterId()
	switch {
	case n.Annotations[annotationCreatedBy] != clusterID:
		return keptAsForeign, nil
	case n.DeletionTimestamp != nil:
		return "", nil
	case usedBy != "":
		return usedBy, nil
	case w.isKept(view, n):
		return keptOnRequest, nil
	case view.IsAfterBackup(generationOf(n)):
		return "it was created after the backup that was restored", nil
	}
	others, err := c.usedByOthers(ctx, n, clusterID)
	if err != nil || !others {
		return "", err
	}
	return "another Keysteward uses it", nil
}

// isKept reports whether an operator has asked to keep a namespace, under any name of its
// Kubernetes cluster.
func (w *clusterWorker) isKept(view *fsm.View, n *core.Namespace) bool {
	for key := range w.matchingClusters(view) {
		if fsm.IsKept(view.KubernetesCluster(key.provider, key.name), n.Name, generationOf(n)) {
			return true
		}
	}
	return false
}

// usedByOthers reports whether another Keysteward cluster has labeled a namespace or has role
// bindings in it.
func (c *clusterConnection) usedByOthers(ctx context.Context, found *core.Namespace, clusterID string) (bool, error) {
	if by := found.Labels[certificate.LabelClusterID]; by != "" && by != clusterID {
		return true, nil
	}
	others := certificate.LabelManagedBy + "=" + certificate.ManagedBy +
		"," + certificate.LabelClusterID + "!=" + clusterID
	list, err := c.rbac.RoleBindings(found.Name).List(ctx, metav1.ListOptions{LabelSelector: others, Limit: 1})
	if err != nil {
		return false, fmt.Errorf("list role bindings of namespace %s: %w", found.Name, err)
	}
	return len(list.Items) > 0, nil
}

// releaseNamespace deletes a namespace that a cloud has left, or removes what the cloud had set on
// it. While Kubernetes is still deleting the namespace, it returns an error. kept says why the
// namespace stays, and is empty once it is deleted.
// withVolumes is from [fsm.MayDeleteVolumes].
func (w *clusterWorker) releaseNamespace(
	ctx context.Context, c *clusterConnection, name string, withVolumes bool,
) (kept string, err error) {
	defer w.lockNamespace(name)()
	found, err := c.core.Namespaces().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("get namespace %s: %w", name, err)
	}
	view := w.session.View()
	_, usedBy := w.mergedNamespaceMeta(view, name)
	why, err := w.reasonToKeep(ctx, c, view, found, usedBy, withVolumes)
	if err != nil {
		return "", err
	}
	kept = why.text
	if kept == "" {
		return "", w.deleteNamespace(ctx, c, found)
	}
	if found, err = w.noteMissingOwner(ctx, c, view, found); err != nil {
		return "", err
	}
	err = w.leaveNamespace(ctx, c, view, found, why)
	switch {
	case isDenial(err):
		// An admission policy may require the labels. They grant no access, so the cloud's removal
		// finishes although they stay.
		return kept + "; its labels and annotations stay: " + explain(err).detail, nil
	case err == nil && why.forVolumes:
		w.log.Info("namespace kept", "namespace", name, "reason", kept)
	}
	return kept, err
}

func (w *clusterWorker) deleteNamespace(ctx context.Context, c *clusterConnection, n *core.Namespace) error {
	if n.DeletionTimestamp == nil {
		if err := c.core.Namespaces().Delete(ctx, n.Name, deleteOptions(n.UID, n.ResourceVersion)); err != nil {
			return fmt.Errorf("delete namespace %s: %w", n.Name, err)
		}
		w.log.Info("namespace deleted", "namespace", n.Name)
	}
	return terminatingError(n.Name)
}

// leaveNamespace removes the labels and annotations that no cloud wants any more from a namespace
// that stays.
func (w *clusterWorker) leaveNamespace(
	ctx context.Context, c *clusterConnection, view *fsm.View, n *core.Namespace, why keepReason,
) (err error) {
	clusterID := view.Meta().GetClusterId()
	wanted, usedBy := w.mergedNamespaceMeta(view, n.Name)
	switch {
	case n.Labels[certificate.LabelClusterID] != clusterID:
	case usedBy != "":
		wanted.applyDefaultLevel(n)
		_, err = c.changeNamespace(ctx, n, clusterID, wanted)
	case why.forVolumes || w.isKept(view, n):
		// The namespace's workloads keep running, so the labels and annotations that control their
		// pod security and their Kubernetes nodes must stay. Only the label with our cluster ID is
		// removed, which also hides the namespace from later drift checks.
		claim := map[string]any{certificate.LabelClusterID: nil}
		_, err = c.patchNamespace(ctx, n, certificate.FieldManager, map[string]any{"labels": claim})
	case n.Annotations[annotationCreatedBy] != clusterID:
		_, err = c.core.Namespaces().Apply(ctx,
			namespaceConfiguration(kubeclient.ApplyMeta{Name: n.Name, UID: n.UID}), applyOptions)
	}
	return err
}
