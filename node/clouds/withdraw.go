package clouds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// parallelWithdrawals is how many requests one cloud sends at a time to withdraw access. Each can
// wait for a webhook that hangs.
const parallelWithdrawals = 8

// withdraw revokes the access that a logical cloud no longer grants. list has the objects that the
// Kubernetes cluster should contain. Objects that grant access and are not in list are deleted.
// Those that are in list and already exist are updated, because their old content may allow too
// much. withdraw returns the objects that remain to be applied.
func (t *cloudTask) withdraw(
	ctx context.Context,
	c *clusterConnection,
	list []policyObject,
	cloud *fsmpb.LogicalCloud,
	obsolete *obsoleteAccounts,
) ([]policyObject, error) {
	release, err := acquire(ctx, t.worker.withdrawalSlots)
	if err != nil {
		return nil, err
	}
	defer release()
	// One change of a binding ends the access of a whole team at once, so service accounts are
	// deleted last. If that change hangs, the timer deletes them earlier.
	overdue := time.AfterFunc(unbindTimeout, func() { _ = obsolete.deleteAccounts() })
	defer overdue.Stop()
	existing := make(map[objectID]bool)
	errs := []error{t.deleteObsolete(ctx, c, rbacResources, list, existing)}
	// Bindings come before roles. If one change removes a user and adds rights to a role, the other
	// order would briefly give that user the new rights.
	for _, kind := range rbacResources {
		ofKind := slices.DeleteFunc(slices.Clone(list), func(p policyObject) bool {
			return p.resource != kind || !existing[p.objectID]
		})
		failures := inParallel(ofKind, func(p policyObject) error { return t.applyObject(ctx, c, &p, cloud, obsolete) })
		errs = append(errs, failures...)
	}
	errs = append(errs, obsolete.deleteAccounts())
	remaining := slices.DeleteFunc(slices.Clone(list), func(p policyObject) bool { return existing[p.objectID] })
	return remaining, joinErrors(errs)
}

// inParallel calls do concurrently for the elements of list, and returns the results in the same
// order.
func inParallel[T any](list []T, do func(T) error) []error {
	errs := make([]error, len(list))
	var group errgroup.Group
	group.SetLimit(parallelWithdrawals)
	for i, element := range list {
		group.Go(func() error {
			errs[i] = do(element)
			return nil
		})
	}
	_ = group.Wait()
	return errs
}

// handleFailedApply handles a role or binding that could not be applied, and returns the error that
// remains. An existing object stays if it allows nothing more than p, because an admission policy
// that refuses its change may also refuse its creation. Any other object is deleted and created
// again, which is also the only way to change the role of a binding.
func (c *clusterConnection) handleFailedApply(
	ctx context.Context, p *policyObject, obsolete *obsoleteAccounts, failure error,
) error {
	var found metav1.Object
	var err error
	switch p.resource {
	case roles:
		found, err = c.rbac.Roles(p.namespace).Get(ctx, p.name, metav1.GetOptions{})
	case clusterRoles:
		found, err = c.rbac.ClusterRoles().Get(ctx, p.name, metav1.GetOptions{})
	case roleBindings:
		found, err = c.rbac.RoleBindings(p.namespace).Get(ctx, p.name, metav1.GetOptions{})
	case clusterRoleBindings:
		found, err = c.rbac.ClusterRoleBindings().Get(ctx, p.name, metav1.GetOptions{})
	default:
		return failure
	}
	switch {
	case apierrors.IsNotFound(err):
		return explainFailedWrite(p, failure)
	case err != nil:
		return failure
	case p.matches(found):
		return nil
	case p.coversRights(found) && !obsolete.haveAccess(p.surplusSubjects(found)):
		return explainFailedWrite(p, failure)
	}
	if err := c.deleteObject(ctx, p.objectID, found); err != nil {
		return errors.Join(failure, err)
	}
	return explainFailedWrite(p, p.apply(ctx, c))
}

// explainFailedWrite explains a failed write to an API server that answers reads. A webhook that is
// down or hangs would otherwise look like an unreachable cluster.
func explainFailedWrite(p *policyObject, err error) error {
	why := explain(err)
	if why.code != CodeUnreachable {
		return err
	}
	return &reasonError{
		reason{CodeApplyFailed, "cannot write " + p.String() + ": " + why.detail + ": check the admission webhooks"},
		err,
	}
}

// deleteObsoleteQuotas deletes the quotas and limit ranges that are not in the plan. It is called
// after the new ones were applied, so that the namespace is not left without limits in between.
func (t *cloudTask) deleteObsoleteQuotas(ctx context.Context, c *clusterConnection, list []policyObject) error {
	release, err := acquire(ctx, t.worker.applySlots)
	if err != nil {
		return err
	}
	defer release()
	return t.deleteObsolete(ctx, c, limitResources, list, make(map[objectID]bool))
}

// deleteObsolete deletes the cloud's Kubernetes objects that are not in plan, the list of desired
// objects. It spares objects that belong to a newer generation of the cloud than this task does.
// Every object that stays is added to the map kept.
func (t *cloudTask) deleteObsolete(
	ctx context.Context,
	c *clusterConnection,
	kinds []schema.GroupVersionResource,
	plan []policyObject,
	kept map[objectID]bool,
) error {
	wanted := make(map[objectID]bool)
	for _, p := range plan {
		wanted[p.objectID] = true
	}
	return t.eachObject(ctx, c, kinds, func(id objectID, found *metav1.PartialObjectMetadata, generation uint64) error {
		if wanted[id] || generation > t.key.generation {
			kept[id] = true
			return nil
		}
		return c.deleteObject(ctx, id, found)
	})
}

// eachObject calls do for each object of these kinds that has the cloud's label. It continues after
// errors.
func (t *cloudTask) eachObject(
	ctx context.Context,
	c *clusterConnection,
	kinds []schema.GroupVersionResource,
	do func(objectID, *metav1.PartialObjectMetadata, uint64) error,
) error {
	view, row, _, ok := t.current()
	if !ok {
		return nil
	}
	selector := c.selector + "," + certificate.LabelCloud + "=" + ownerOf(view, row).CloudID()
	var errs []error
	for _, kind := range kinds {
		list, err := c.metadata.Resource(kind).Namespace(namespaceOf(kind)).List(ctx,
			metav1.ListOptions{LabelSelector: selector})
		if lacksOptionalRight(kind, err) {
			continue
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("list %s: %w", kind.Resource, err))
			if isConnectionError(err) {
				break
			}
			continue
		}
		for i := range list.Items {
			found := &list.Items[i]
			errs = append(errs, do(objectID{kind, found.Namespace, found.Name}, found, generationOf(found)))
		}
	}
	return joinErrors(errs)
}

// generationOf returns the generation label of an object, or 0 if there is none.
func generationOf(o metav1.Object) uint64 {
	n, _ := strconv.ParseUint(o.GetLabels()[certificate.LabelGeneration], 10, 64)
	return n
}

// deleteObject deletes an object unless it was replaced or changed since it was read.
func (c *clusterConnection) deleteObject(ctx context.Context, id objectID, found metav1.Object) error {
	if id.resource == requestsResource && c.monitor != nil {
		return c.deleteTracked(ctx, id.name)
	}
	uid := found.GetUID()
	version := found.GetResourceVersion()
	err := c.metadata.Resource(id.resource).Namespace(id.namespace).Delete(ctx, id.name, deleteOptions(uid, version))
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s: %w", id, err)
	}
	return nil
}

func deleteOptions(uid types.UID, version string) metav1.DeleteOptions {
	background := metav1.DeletePropagationBackground
	return metav1.DeleteOptions{
		PropagationPolicy: &background,
		Preconditions:     &metav1.Preconditions{UID: &uid, ResourceVersion: &version},
	}
}
