package clouds

import (
	"context"
	"fmt"

	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// pageSize is the number of objects per list request.
const pageSize = 500

// inventory holds all objects in a cluster that have our labels.
type inventory struct {
	policyObjects map[objectID]metav1.Object
	requests      []*certificates.CertificateSigningRequest
	namespaces    []*core.Namespace
}

func (found *inventory) accountsByCloud() map[string][]metav1.Object {
	accounts := make(map[string][]metav1.Object)
	for id, o := range found.policyObjects {
		if id.resource == serviceAccounts {
			cloud := o.GetLabels()[certificate.LabelCloud]
			accounts[cloud] = append(accounts[cloud], o)
		}
	}
	return accounts
}

// listAll calls list for each page.
func listAll(what string, selector string, list func(metav1.ListOptions) (next string, err error)) error {
	o := metav1.ListOptions{LabelSelector: selector, Limit: pageSize}
	for {
		next, err := list(o)
		if err != nil {
			return fmt.Errorf("list %s: %w", what, err)
		}
		o.Continue = next
		if next == "" {
			return nil
		}
	}
}

// inventory lists all objects with our labels.
func (c *clusterConnection) inventory(ctx context.Context, clusterID string) (*inventory, error) {
	found := &inventory{policyObjects: make(map[objectID]metav1.Object)}
	for _, kind := range resources {
		err := listAll(kind.Resource, c.selector, func(o metav1.ListOptions) (string, error) {
			return c.listPage(ctx, kind, o, found)
		})
		if err != nil && !lacksOptionalRight(kind, err) {
			return nil, err
		}
	}
	err := listAll("CSRs", c.selector, func(o metav1.ListOptions) (string, error) {
		list, err := c.listRequests(ctx, o)
		if err != nil {
			return "", err
		}
		for i := range list.Items {
			found.requests = append(found.requests, &list.Items[i])
		}
		return list.Continue, nil
	})
	if err != nil {
		return nil, err
	}
	ourNamespaces := certificate.LabelClusterID + "=" + clusterID
	return found, listAll("namespaces", ourNamespaces, func(o metav1.ListOptions) (string, error) {
		list, err := c.core.Namespaces().List(ctx, o)
		if err != nil {
			return "", err
		}
		for i := range list.Items {
			found.namespaces = append(found.namespaces, &list.Items[i])
		}
		return list.Continue, nil
	})
}

// listPage lists one page of a resource.
func (c *clusterConnection) listPage(
	ctx context.Context, kind schema.GroupVersionResource, o metav1.ListOptions, found *inventory,
) (next string, err error) {
	switch kind {
	case clusterRoleBindings:
		list, err := c.rbac.ClusterRoleBindings().List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	case roleBindings:
		list, err := c.rbac.RoleBindings("").List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	case clusterRoles:
		list, err := c.rbac.ClusterRoles().List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	case roles:
		list, err := c.rbac.Roles("").List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	case serviceAccounts:
		list, err := c.core.ServiceAccounts(AccountNamespace).List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	case limitRanges:
		list, err := c.core.LimitRanges("").List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	default:
		list, err := c.core.ResourceQuotas("").List(ctx, o)
		return addPage(kind, list, err, found, func(i int) metav1.Object { return &list.Items[i] },
			func() int { return len(list.Items) })
	}
}

// addPage adds the objects of a page to the inventory, and returns the token for the next page.
// list and err are the results of the list request. item returns one object of the page, and n
// their number.
func addPage(
	kind schema.GroupVersionResource,
	list metav1.ListInterface,
	err error,
	found *inventory,
	item func(int) metav1.Object,
	n func() int,
) (string, error) {
	if err != nil {
		return "", err
	}
	for i := range n() {
		o := item(i)
		found.policyObjects[objectID{kind, o.GetNamespace(), o.GetName()}] = o
	}
	return list.GetContinue(), nil
}
