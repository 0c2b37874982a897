package clouds

import (
	"context"
	"fmt"
	"slices"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// annotationCreatedFor names the project for which a namespace was created. It is emptied when a
// cloud of another project uses the namespace. Whoever can forge it can already write the
// namespace.
const annotationCreatedFor = "keysteward.io/created-for"

// keptAsNotOwned is why the removal of a cloud does not touch a namespace that it may not use.
const keptAsNotOwned = "it was not created for the cloud's project"

// hasGrant reports whether the row's cloud may use its namespace, whoever created it.
func hasGrant(view *fsm.View, row *fsmpb.Certificate) bool {
	return fsm.HasNamespaceGrant(view.Cloud(row.GetProject(), row.GetCloud()), row.GetProvider(), row.GetCluster())
}

// mayUse reports whether a cloud may use, change and delete a namespace that exists in the
// Kubernetes cluster with this key.
func mayUse(view *fsm.View, cloud *fsmpb.LogicalCloud, at clusterKey, n *core.Namespace) bool {
	return fsm.HasNamespaceGrant(cloud, at.provider, at.name) || isCreatedFor(view, cloud.GetProject(), n)
}

// isCreatedFor reports whether we created a namespace for a project.
func isCreatedFor(view *fsm.View, project string, n *core.Namespace) bool {
	if n.Annotations[annotationCreatedBy] != view.Meta().GetClusterId() {
		return false
	}
	if named, found := n.Annotations[annotationCreatedFor]; found {
		return named == project
	}
	// Versions up to 0.11.0 set no such annotation, but no two clouds ever have the same generation.
	created := generationOf(n)
	isCreation := func(a *fsmpb.CloudAction) bool { return created != 0 && a.GetGeneration() == created }
	for cloud := range view.Clouds(project) {
		if slices.ContainsFunc(cloud.GetActions(), isCreation) {
			return true
		}
	}
	return false
}

// notOwnedError says that a cloud gets nothing in a cluster, and how an operator can change that.
func notOwnedError(cloud *fsmpb.LogicalCloud, at clusterKey) error {
	return reasonErrorf(
		CodeNamespaceNotOwned,
		"nothing is applied, because Keysteward did not create namespace %s for this project: use a new namespace, or ask an operator without limits, who can hand it over with all its content: keysteward clouds update %s %s --adopt-namespace %s",
		cloud.GetNamespace(),
		cloud.GetProject(),
		cloud.GetMetadata().GetName(),
		fsm.NamespacePath(at.provider, at.name, cloud.GetNamespace()),
	)
}

// isForeign reports whether a cloud's namespace exists, is not being deleted, and is not the
// cloud's to use.
func (w *clusterWorker) isForeign(ctx context.Context, c *clusterConnection, cloud *fsmpb.LogicalCloud) (bool, error) {
	if fsm.HasNamespaceGrant(cloud, w.key.provider, w.key.name) {
		return false, nil
	}
	n, err := c.core.Namespaces().Get(ctx, cloud.GetNamespace(), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("get namespace %s: %w", cloud.GetNamespace(), err)
	}
	return n.DeletionTimestamp == nil && !isCreatedFor(w.session.View(), cloud.GetProject(), n), nil
}

// withhold deletes the objects of a cloud that may not use its namespace, and returns why. Such
// objects can be left by a deleted cloud of the same name, or by an adoption that a restore undid.
func (t *cloudTask) withhold(ctx context.Context, c *clusterConnection, cloud *fsmpb.LogicalCloud) error {
	release, err := acquire(ctx, t.worker.withdrawalSlots)
	if err != nil {
		return err
	}
	defer release()
	err = t.deleteObsolete(ctx, c, resources, nil, make(map[objectID]bool))
	return joinErrors([]error{err, notOwnedError(cloud, t.worker.key)})
}

// noteOwner empties annotationCreatedFor unless we created the namespace for this project.
// Otherwise, another project could take the namespace back with the content of this one.
//
// It adds the annotation to a namespace from before 0.12.0, because the state forgets the action
// that created it. Such a cloud has worked without that write, so it fails for a denial only if
// another project could still claim the namespace.
func (c *clusterConnection) noteOwner(
	ctx context.Context, view *fsm.View, n *core.Namespace, project string,
) (*core.Namespace, error) {
	owner := ""
	if isCreatedFor(view, project, n) {
		owner = project
	}
	named, found := n.Annotations[annotationCreatedFor]
	isOurs := n.Annotations[annotationCreatedBy] == view.Meta().GetClusterId()
	if named == owner && (found || !isOurs) {
		return n, nil
	}
	annotations := map[string]any{annotationCreatedFor: owner}
	changed, err := c.patchNamespace(ctx, n, certificate.FieldManager, map[string]any{"annotations": annotations})
	if isDenial(err) && !isCreatedForAnother(view, project, n) {
		return n, nil
	}
	return changed, err
}

// lacksOwner reports whether we created a namespace before 0.12.0, and have not noted for whom.
func lacksOwner(view *fsm.View, n *core.Namespace) bool {
	_, found := n.Annotations[annotationCreatedFor]
	return !found && n.Annotations[annotationCreatedBy] == view.Meta().GetClusterId() && n.DeletionTimestamp == nil
}

// noteMissingOwner calls noteOwner for a namespace that lacks its owner, on behalf of the clouds
// that use it or are leaving it. A cloud that never changes is not applied again, and its deletion
// erases the only proof of ownership. A denial is no error, so that it holds up no removal.
func (w *clusterWorker) noteMissingOwner(
	ctx context.Context, c *clusterConnection, view *fsm.View, n *core.Namespace,
) (*core.Namespace, error) {
	if !lacksOwner(view, n) {
		return n, nil
	}
	project := ""
	w.rowsInCluster(view, func(row *fsmpb.Certificate, match clusterMatch) {
		cloud := cloudOf(view, row)
		namesIt := match == sameCluster && !row.GetRemoved() && cloud.GetNamespace() == n.Name
		if namesIt && mayUse(view, cloud, clusterOf(row), n) {
			project = row.GetProject() // The state machine lets one project at a time use a namespace.
		}
	})
	if project == "" {
		return n, nil
	}
	changed, err := c.noteOwner(ctx, view, n, project)
	if isDenial(err) {
		return n, nil
	}
	return changed, err
}

func isCreatedForAnother(view *fsm.View, project string, n *core.Namespace) bool {
	for p := range view.Projects() {
		if name := p.GetMetadata().GetName(); name != project && isCreatedFor(view, name, n) {
			return true
		}
	}
	return false
}
