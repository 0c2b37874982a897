package clouds

import (
	"context"
	"fmt"
	"slices"

	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// These kinds are hashed into the names of objects (see certificate.ObjectName).
const (
	kindPermission  = "permission"
	kindQuota       = "quota"
	kindDefaults    = "defaults"
	kindClusterRole = "cluster-role"
	kindUser        = "user"
)

// These are the Kubernetes resources that clouds use. In the lists, the resources that grant access
// come first, so that they are deleted first.
var (
	clusterRoleBindings = rbac.SchemeGroupVersion.WithResource("clusterrolebindings")
	roleBindings        = rbac.SchemeGroupVersion.WithResource("rolebindings")
	clusterRoles        = rbac.SchemeGroupVersion.WithResource("clusterroles")
	roles               = rbac.SchemeGroupVersion.WithResource("roles")
	quotas              = core.SchemeGroupVersion.WithResource("resourcequotas")
	limitRanges         = core.SchemeGroupVersion.WithResource("limitranges")
	requestsResource    = certificates.SchemeGroupVersion.WithResource("certificatesigningrequests")
	serviceAccounts     = core.SchemeGroupVersion.WithResource("serviceaccounts")

	rbacResources  = []schema.GroupVersionResource{clusterRoleBindings, roleBindings, clusterRoles, roles}
	limitResources = []schema.GroupVersionResource{quotas, limitRanges}
	resources      = slices.Concat(rbacResources, []schema.GroupVersionResource{serviceAccounts}, limitResources)
)

// objectID identifies an object in a cluster.
type objectID struct {
	resource        schema.GroupVersionResource
	namespace, name string
}

func (p objectID) String() string {
	if p.namespace == "" {
		return p.resource.Resource + " " + p.name
	}
	return p.resource.Resource + " " + p.namespace + "/" + p.name
}

// policyObject is an object of a cloud in a cluster, other than its namespace.
type policyObject struct {
	objectID
	owner    certificate.Owner
	rule     rbac.PolicyRule     // rule is set for roles.
	subjects []rbac.Subject      // subjects is set for bindings.
	role     rbac.RoleRef        // role is set for bindings.
	hard     core.ResourceList   // hard is set for quotas.
	defaults core.LimitRangeItem // defaults is set for limit ranges.
}

var applyOptions = metav1.ApplyOptions{FieldManager: certificate.FieldManager, Force: true}

// apply creates or updates the object by server-side apply.
func (p *policyObject) apply(ctx context.Context, c *clusterConnection) error {
	var err error
	switch configuration := p.configuration(); p.resource {
	case quotas:
		_, err = c.core.ResourceQuotas(p.namespace).Apply(ctx, configuration, applyOptions)
	case limitRanges:
		_, err = c.core.LimitRanges(p.namespace).Apply(ctx, configuration, applyOptions)
	case serviceAccounts:
		err = c.applyAccount(ctx, configuration)
	case roles:
		_, err = c.rbac.Roles(p.namespace).Apply(ctx, configuration, applyOptions)
	case clusterRoles:
		_, err = c.rbac.ClusterRoles().Apply(ctx, configuration, applyOptions)
	case roleBindings:
		_, err = c.rbac.RoleBindings(p.namespace).Apply(ctx, configuration, applyOptions)
	case clusterRoleBindings:
		_, err = c.rbac.ClusterRoleBindings().Apply(ctx, configuration, applyOptions)
	}
	if err != nil {
		return fmt.Errorf("apply %s: %w", p.objectID, err)
	}
	return nil
}

// configuration returns the fields to apply.
func (p *policyObject) configuration() *kubeclient.ApplyConfiguration {
	meta := kubeclient.ApplyMeta{
		Name:        p.name,
		Namespace:   p.namespace,
		Labels:      p.owner.Labels(),
		Annotations: p.owner.Annotations(),
	}
	newObject := func(kind string) *kubeclient.ApplyConfiguration {
		return kubeclient.NewApplyConfiguration(p.resource.GroupVersion(), kind, meta)
	}
	allow := func(kind string) *kubeclient.ApplyConfiguration {
		role := newObject(kind)
		role.Rules = []rbac.PolicyRule{p.rule}
		return role
	}
	bind := func(kind string) *kubeclient.ApplyConfiguration {
		binding := newObject(kind)
		binding.Subjects = p.subjects
		binding.RoleRef = &p.role
		return binding
	}
	switch p.resource {
	case quotas:
		quota := newObject(kindResourceQuota)
		quota.Spec = &kubeclient.ApplyLimits{Hard: p.hard}
		return quota
	case limitRanges:
		limits := newObject(kindLimitRange)
		limits.Spec = &kubeclient.ApplyLimits{Limits: []core.LimitRangeItem{p.defaults}}
		return limits
	case serviceAccounts:
		return newObject("ServiceAccount")
	case roles:
		return allow("Role")
	case clusterRoles:
		return allow("ClusterRole")
	case roleBindings:
		return bind("RoleBinding")
	default:
		return bind("ClusterRoleBinding")
	}
}

// matches reports whether an object in the cluster has the planned labels and content.
func (p *policyObject) matches(found metav1.Object) bool {
	have := found.GetLabels()
	for key, value := range p.owner.Labels() {
		if have[key] != value {
			return false
		}
	}
	switch o := found.(type) {
	case *core.ResourceQuota:
		return equality.Semantic.DeepEqual(o.Spec.Hard, p.hard)
	case *core.LimitRange:
		return equality.Semantic.DeepEqual(o.Spec.Limits, []core.LimitRangeItem{p.defaults})
	case *core.ServiceAccount:
		return true
	case *rbac.Role:
		return p.matchesRule(o.Rules)
	case *rbac.ClusterRole:
		return p.matchesRule(o.Rules) && o.AggregationRule == nil
	case *rbac.RoleBinding:
		return slices.Equal(o.Subjects, p.subjects) && o.RoleRef == p.role
	case *rbac.ClusterRoleBinding:
		return slices.Equal(o.Subjects, p.subjects) && o.RoleRef == p.role
	}
	return false
}

func (p *policyObject) matchesRule(have []rbac.PolicyRule) bool {
	if len(have) != 1 {
		return false
	}
	rule := have[0]
	return slices.Equal(rule.APIGroups, p.rule.APIGroups) &&
		slices.Equal(rule.Resources, p.rule.Resources) &&
		slices.Equal(rule.Verbs, p.rule.Verbs) &&
		slices.Equal(rule.ResourceNames, p.rule.ResourceNames) &&
		len(rule.NonResourceURLs) == 0
}

// coversRights reports whether a role or binding in the cluster is certain to allow nothing that p
// does not. It ignores subjects.
func (p *policyObject) coversRights(found metav1.Object) bool {
	switch o := found.(type) {
	case *rbac.Role:
		return p.coversRules(o.Rules)
	case *rbac.ClusterRole:
		return p.coversRules(o.Rules) && o.AggregationRule == nil
	case *rbac.RoleBinding:
		return o.RoleRef == p.role
	case *rbac.ClusterRoleBinding:
		return o.RoleRef == p.role
	}
	return false
}

// surplusSubjects returns the subjects that a binding in the cluster has, and p does not.
func (p *policyObject) surplusSubjects(found metav1.Object) []rbac.Subject {
	var have []rbac.Subject
	switch o := found.(type) {
	case *rbac.RoleBinding:
		have = o.Subjects
	case *rbac.ClusterRoleBinding:
		have = o.Subjects
	}
	return slices.DeleteFunc(slices.Clone(have), func(s rbac.Subject) bool { return slices.Contains(p.subjects, s) })
}

func (p *policyObject) coversRules(have []rbac.PolicyRule) bool {
	if len(have) != 1 {
		return false
	}
	r := have[0]
	sameObjects := slices.Equal(r.ResourceNames, p.rule.ResourceNames) && len(r.NonResourceURLs) == 0
	noOtherResources := containsAll(p.rule.APIGroups, r.APIGroups) && containsAll(p.rule.Resources, r.Resources)
	return sameObjects && noOtherResources && containsAll(p.rule.Verbs, r.Verbs)
}

func containsAll[T comparable](whole, part []T) bool {
	return !slices.ContainsFunc(part, func(element T) bool { return !slices.Contains(whole, element) })
}
