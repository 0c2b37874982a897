package clouds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// withdraw revokes the access that a logical cloud no longer grants. list has the objects that the Kubernetes cluster should
// contain. Objects that grant access and are not in list are deleted. Those that are in list and already exist are updated,
// because their old content may allow too much. withdraw returns the objects that remain to be applied.
func (t *task) withdraw(
	ctx context.Context, c *connection, list []policyObject, cloud *fsmpb.LogicalCloud, accounts *roster,
) ([]policyObject, error) {
	release, err := acquire(ctx, t.worker.withdrawals)
	if err != nil {
		return nil, err
	}
	defer release()
	existing := make(map[objectID]bool)
	errs := []error{t.deleteObsolete(ctx, c, accessResources, list, accounts, existing)}
	var missing []policyObject
	// Go backward, to update bindings before roles. If one change removes a user and adds rights to a role, the other order
	// would briefly give that user the new rights.
	for _, p := range slices.Backward(list) {
		if !existing[p.objectID] {
			missing = append(missing, p)
			continue
		}
		errs = append(errs, t.worker.applyObject(ctx, c, &p, cloud))
	}
	slices.Reverse(missing)
	return missing, joinErrors(errs)
}

// settleFailedApply handles a role or binding that could not be applied, and returns the error that remains. An existing object
// stays if it allows nothing more than p, because an admission policy that refuses its change may also refuse its creation. Any
// other is deleted and created again, which is also the only way to change the role of a binding.
func (c *connection) settleFailedApply(ctx context.Context, p *policyObject, failure error) error {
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
	case err != nil:
		return failure
	case p.matches(found):
		return nil
	case p.covers(found):
		return failure
	}
	if err := c.deleteObject(ctx, p.objectID, found); err != nil {
		return errors.Join(failure, err)
	}
	return p.apply(ctx, c)
}

// deleteObsoleteQuotas deletes the quotas and limit ranges that are not in the plan. It is called after the new ones were
// applied, so that the namespace is not left without limits in between.
func (t *task) deleteObsoleteQuotas(ctx context.Context, c *connection, list []policyObject) error {
	release, err := acquire(ctx, t.worker.objects)
	if err != nil {
		return err
	}
	defer release()
	return t.deleteObsolete(ctx, c, limitResources, list, nil, make(map[objectID]bool))
}

// deleteObsolete deletes the cloud's Kubernetes objects that are not in plan, the list of desired objects. It spares the
// accounts of members, and objects that belong to a newer generation of the cloud than this task does. Every object that stays is
// added to the map kept.
func (t *task) deleteObsolete(
	ctx context.Context, c *connection, kinds []schema.GroupVersionResource, plan []policyObject, accounts *roster, kept map[objectID]bool,
) error {
	wanted := make(map[objectID]bool)
	for _, p := range plan {
		wanted[p.objectID] = true
	}
	return t.eachObject(ctx, c, kinds, func(id objectID, found *metav1.PartialObjectMetadata, generation uint64) error {
		isMember := id.resource == serviceAccounts && accounts.teamOf(found) != ""
		if wanted[id] || isMember || generation > t.key.generation {
			kept[id] = true
			return nil
		}
		return c.deleteObject(ctx, id, found)
	})
}

// eachObject calls do for each object of these kinds that has the cloud's label. It continues after errors.
func (t *task) eachObject(
	ctx context.Context, c *connection, kinds []schema.GroupVersionResource, do func(objectID, *metav1.PartialObjectMetadata, uint64) error,
) error {
	view, row, _, ok := t.current()
	if !ok {
		return nil
	}
	selector := c.selector + "," + certificate.LabelCloud + "=" + owner(view, row).CloudID()
	var errs []error
	for _, of := range kinds {
		list, err := c.metadata.Resource(of).Namespace(namespaceOf(of)).List(ctx, metav1.ListOptions{LabelSelector: selector})
		if lacksOptionalRight(of, err) {
			continue
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("list %s: %w", of.Resource, err))
			if isConnectionError(err) {
				break
			}
			continue
		}
		for i := range list.Items {
			found := &list.Items[i]
			errs = append(errs, do(objectID{of, found.Namespace, found.Name}, found, generationOf(found)))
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
func (c *connection) deleteObject(ctx context.Context, id objectID, found metav1.Object) error {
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
	return metav1.DeleteOptions{PropagationPolicy: &background, Preconditions: &metav1.Preconditions{UID: &uid, ResourceVersion: &version}}
}
