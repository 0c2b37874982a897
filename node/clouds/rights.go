package clouds

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	authorization "k8s.io/api/authorization/v1"
	certificates "k8s.io/api/certificates/v1"
	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
)

// right lists the verbs that the registered credentials must be allowed to use on a resource.
type right struct{ group, resource, name, namespace, verbs string }

const manageVerbs = "get list create patch delete"

var (
	requiredRights = []right{
		{resource: "namespaces", verbs: manageVerbs},
		{resource: "resourcequotas", verbs: manageVerbs},
		{group: rbac.GroupName, resource: "roles", verbs: manageVerbs + " bind escalate"},
		{group: rbac.GroupName, resource: "clusterroles", verbs: manageVerbs + " bind escalate"},
		{group: rbac.GroupName, resource: "rolebindings", verbs: manageVerbs},
		{group: rbac.GroupName, resource: "clusterrolebindings", verbs: manageVerbs},
		{group: certificates.GroupName, resource: "certificatesigningrequests", verbs: "get list watch create delete"},
		{group: certificates.GroupName, resource: "certificatesigningrequests/approval", verbs: "update"},
		{group: certificates.GroupName, resource: "signers", name: certificate.Signer, verbs: "approve"},
	}
	// optionalRights are those whose lack a check only notes.
	optionalRights = []struct {
		purpose string
		rights  []right
	}{
		{"for clouds with default requests or limits", []right{{resource: "limitranges", verbs: manageVerbs}}},
		{"to delete the namespaces that clouds leave", []right{{resource: volumeClaims.Resource, verbs: "list"}}},
	}
	tokenRights = []right{
		{resource: "serviceaccounts", namespace: AccountNamespace, verbs: manageVerbs},
		{resource: "serviceaccounts/token", namespace: AccountNamespace, verbs: "create"},
	}
)

// lacksOptionalRight reports whether err says that the registered credentials may not list service
// accounts or limit ranges. Those permissions are optional: they are needed only for tokens, and
// for default requests and limits.
func lacksOptionalRight(kind schema.GroupVersionResource, err error) bool {
	return (kind == serviceAccounts || kind == limitRanges) && apierrors.IsForbidden(err)
}

func (c *clusterConnection) neededRights() []right {
	if c.monitor == nil {
		return requiredRights
	}
	list := slices.DeleteFunc(slices.Clone(requiredRights), func(r right) bool {
		return r.resource == requestsResource.Resource
	})
	return append(list,
		right{group: certificates.GroupName, resource: requestsResource.Resource, verbs: "create delete"},
		right{
			group:     monitor.Group,
			resource:  monitor.Resource,
			namespace: monitor.Namespace,
			verbs:     "get list create delete",
		})
}

// missingRights returns a problem for each resource on which the credentials lack one of the
// required verbs.
func (c *clusterConnection) missingRights(ctx context.Context, rights []right) ([]*Problem, error) {
	problems := make([]*Problem, len(rights))
	var reviews errgroup.Group
	for i, r := range rights {
		reviews.Go(func() error {
			verbs, err := c.missingVerbs(ctx, r)
			if len(verbs) > 0 {
				problems[i] = &Problem{
					CodeForbidden, fmt.Sprintf("the registered credentials need %s on %s (API group %q)",
						strings.Join(verbs, ", "), strings.TrimSpace(r.resource+" "+r.name), r.group),
				}
			}
			return err
		})
	}
	err := reviews.Wait()
	return slices.DeleteFunc(problems, func(p *Problem) bool { return p == nil }), err
}

func (c *clusterConnection) missingVerbs(ctx context.Context, r right) ([]string, error) {
	base, sub, _ := strings.Cut(r.resource, "/")
	var missing []string
	for verb := range strings.FieldsSeq(r.verbs) {
		allowed, err := c.core.Allowed(ctx, authorization.ResourceAttributes{
			Verb: verb, Group: r.group, Resource: base, Subresource: sub, Name: r.name, Namespace: r.namespace,
		})
		if err != nil {
			return nil, fmt.Errorf("check access to %s: %w", r.resource, err)
		}
		if !allowed {
			missing = append(missing, verb)
		}
	}
	return missing, nil
}
