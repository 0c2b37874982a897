package clouds

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"sync"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// annotationCreatedBy holds the ID of the Keysteward cluster that created a namespace. Only namespaces with our ID are ever
// deleted. The annotation is never added to an existing namespace.
const annotationCreatedBy = "keysteward.io/created-by"

// lockNamespace locks a namespace, so that only one goroutine of this worker at a time creates, labels or deletes it.
func (w *worker) lockNamespace(name string) (unlock func()) {
	w.mu.Lock()
	lock := w.namespaceLocks[name]
	if lock == nil {
		lock = new(sync.Mutex)
		w.namespaceLocks[name] = lock
	}
	w.mu.Unlock()
	lock.Lock()
	return lock.Unlock
}

// namespaceLabels merges the labels that the clouds in this Kubernetes cluster want for a namespace. usedBy is a sentence
// for operators that says which cloud uses, or may use, the namespace. usedBy is empty if there is no such cloud.
func (w *worker) namespaceLabels(view *fsm.View, namespace string) (labels map[string]string, usedBy string) {
	labels = make(map[string]string)
	w.rowsInCluster(view, func(row *fsmpb.Certificate, k clusterMatch) {
		cloud := view.Cloud(row.GetProject(), row.GetCloud())
		switch {
		case row.GetRemoving() || cloud.GetNamespace() != namespace || !fsm.IsUp(cloud):
		case k == same:
			usedBy = "another logical cloud uses it"
			maps.Copy(labels, fsm.PlannedSettings(cloud).GetLabels())
		case usedBy == "":
			usedBy = "a logical cloud uses it in " + row.GetProvider() + "/" + row.GetCluster() + ", which may be the same Kubernetes cluster"
		}
	})
	return labels, usedBy
}

// prepareNamespace creates the namespace of a cloud if necessary, and returns it. It also applies the labels of all clouds
// that share the namespace.
func (w *worker) prepareNamespace(ctx context.Context, c *connection, cloud *fsmpb.LogicalCloud) (*core.Namespace, error) {
	name := cloud.GetNamespace()
	defer w.lockNamespace(name)()
	view := w.session.View()
	id := view.Meta().GetClusterId()
	labels, _ := w.namespaceLabels(view, name)
	found, err := c.core.Namespaces().Create(ctx, &core.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: name,
		Labels: map[string]string{
			certificate.LabelManagedBy: certificate.ManagedBy, certificate.LabelClusterID: id,
			certificate.LabelGeneration: strconv.FormatUint(cloud.GetGeneration(), 10),
		},
		Annotations: map[string]string{annotationCreatedBy: id},
	}}, metav1.CreateOptions{FieldManager: certificate.FieldManager})
	switch {
	case apierrors.IsAlreadyExists(err):
		found, err = c.getUnshared(ctx, name, id)
		if err == nil {
			err = w.takeOverLabels(ctx, c, view, found, labels)
		}
		if err != nil {
			return nil, err
		}
	case err != nil:
		return nil, fmt.Errorf("create namespace %s: %w", name, err)
	case len(labels) == 0:
		return found, nil
	}
	return c.labelNamespace(ctx, name, id, labels)
}

func namespaceConfiguration(meta kubeclient.ApplyMeta) *kubeclient.ApplyConfiguration {
	return kubeclient.NewApplyConfiguration(core.SchemeGroupVersion, "Namespace", meta)
}

// labelNamespace applies the given labels to a namespace, and removes any others that we applied earlier. It does not set
// the managed-by label, because another party may manage the namespace.
func (c *connection) labelNamespace(ctx context.Context, name, id string, labels map[string]string) (*core.Namespace, error) {
	all := maps.Clone(labels)
	all[certificate.LabelClusterID] = id
	configuration := namespaceConfiguration(kubeclient.ApplyMeta{Name: name, Labels: all})
	options := applyOptions
	options.Force = false // Labels that other parties own are overwritten only if mayForce allows it.
	done, err := c.core.Namespaces().Apply(ctx, configuration, options)
	if apierrors.IsConflict(err) {
		err = c.mayForce(ctx, name, id, err)
		if err == nil {
			done, err = c.core.Namespaces().Apply(ctx, configuration, applyOptions)
		}
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("apply namespace %s: %w", name, err)
	case done.DeletionTimestamp != nil:
		return nil, terminating(name)
	}
	return done, nil
}

// getUnshared reads a namespace. It returns an error if another Keysteward cluster has clouds in the namespace, because the
// two Keysteward clusters would remove each other's labels, and one of them could delete the namespace.
func (c *connection) getUnshared(ctx context.Context, name, id string) (*core.Namespace, error) {
	found, err := c.core.Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("get namespace %s: %w", name, err)
	}
	if by := found.Labels[certificate.LabelClusterID]; by != "" && by != id {
		return nil, reasonErrorf(CodeLabelTaken,
			"namespace %s is used by another Keysteward cluster, %s: terminate its logical cloud there or use another namespace", name, by)
	}
	return found, nil
}

// mayForce returns nil if this Keysteward cluster created the namespace and may therefore overwrite its labels. Otherwise
// it returns an error that explains the conflict.
func (c *connection) mayForce(ctx context.Context, name, id string, conflict error) error {
	found, err := c.core.Namespaces().Get(ctx, name, metav1.GetOptions{})
	switch {
	case err != nil:
		return err
	case found.Annotations[annotationCreatedBy] != id:
		return &reasonError{
			reason{
				CodeLabelTaken, "namespace " + name + " was not created by this cluster, and another party manages a label that the logical cloud " +
					"sets differently: " + explain(conflict).detail,
			}, conflict,
		}
	}
	return nil
}

// usedByOthers reports whether another Keysteward cluster has labeled a namespace or has role bindings in it.
func (c *connection) usedByOthers(ctx context.Context, found *core.Namespace, id string) (bool, error) {
	if by := found.Labels[certificate.LabelClusterID]; by != "" && by != id {
		return true, nil
	}
	others := certificate.LabelManagedBy + "=" + certificate.ManagedBy + "," + certificate.LabelClusterID + "!=" + id
	list, err := c.rbac.RoleBindings(found.Name).List(ctx, metav1.ListOptions{LabelSelector: others, Limit: 1})
	if err != nil {
		return false, fmt.Errorf("list role bindings of namespace %s: %w", found.Name, err)
	}
	return len(list.Items) > 0, nil
}

func terminating(name string) error {
	return reasonErrorf(CodeNamespaceTerminating, "Kubernetes is still deleting namespace %s", name)
}

// releaseNamespace deletes a cloud's namespace if we created it and no other cloud uses it. Otherwise it removes the labels
// that are no longer wanted. While Kubernetes is still deleting the namespace, it returns an error. If we created the
// namespace but do not delete it, kept gives the reason.
func (w *worker) releaseNamespace(ctx context.Context, c *connection, name string) (kept string, err error) {
	defer w.lockNamespace(name)()
	found, err := c.core.Namespaces().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("get namespace %s: %w", name, err)
	}
	view := w.session.View()
	id := view.Meta().GetClusterId()
	labels, usedBy := w.namespaceLabels(view, name)
	switch ours := found.Annotations[annotationCreatedBy] == id; {
	case usedBy != "":
		_, err = c.labelNamespace(ctx, name, id, labels)
		if ours {
			kept = usedBy
		}
		return kept, err
	case !ours:
		return "", c.unlabelNamespace(ctx, found, id)
	case generationOf(found) > view.Meta().GetGeneration():
		w.log.Warn("skipped: created by a newer cluster state", "namespace", name)
		return "it was created after the backup that was restored", nil
	case found.DeletionTimestamp != nil:
		return "", terminating(name)
	}
	switch others, err := c.usedByOthers(ctx, found, id); {
	case err != nil:
		return "", err
	case others:
		w.log.Warn("namespace kept: used by another Keysteward", "namespace", name)
		return "another Keysteward uses it", nil
	}
	if err := c.core.Namespaces().Delete(ctx, name, deleteOptions(found.UID, found.ResourceVersion)); err != nil {
		return "", fmt.Errorf("delete namespace %s: %w", name, err)
	}
	w.log.Info("namespace deleted", "namespace", name)
	return "", terminating(name)
}

// unlabelNamespace removes our labels from a namespace that we did not create.
func (c *connection) unlabelNamespace(ctx context.Context, found *core.Namespace, id string) error {
	if found.Labels[certificate.LabelClusterID] != id {
		return nil
	}
	_, err := c.core.Namespaces().Apply(ctx, namespaceConfiguration(kubeclient.ApplyMeta{Name: found.Name, UID: found.UID}), applyOptions)
	if err != nil {
		return fmt.Errorf("remove labels from namespace %s: %w", found.Name, err)
	}
	return nil
}
