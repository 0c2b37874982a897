package kubetest

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	authorization "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	access "k8s.io/client-go/kubernetes/typed/authorization/v1"
	rbac "k8s.io/client-go/kubernetes/typed/rbac/v1"
)

// UserKubeconfig creates a user, grants it these rules cluster-wide and nothing else, and returns
// the path of a self-contained kubeconfig for it. The rules are in effect by the time it returns.
// Each name can be used only once.
func (c *Cluster) UserKubeconfig(name string, rules ...rbacv1.PolicyRule) string {
	c.t.Helper()
	client, err := rbac.NewForConfig(c.Admin)
	require.NoError(c.t, err)
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: name}, Rules: rules}
	_, err = client.ClusterRoles().Create(c.t.Context(), role, createOptions)
	require.NoError(c.t, err)
	c.bind(name, name, name)
	for i := range rules {
		c.awaitRule(name, &rules[i])
	}
	return c.pki.kubeconfig(name, c.pki.config(c.port, name))
}

func (c *Cluster) allowTokenReviews(user string) {
	c.t.Helper()
	c.bind(user+"-reviews", user, "system:auth-delegator")
}

func (c *Cluster) bind(name, user, role string) {
	c.t.Helper()
	client, err := rbac.NewForConfig(c.Admin)
	require.NoError(c.t, err)
	_, err = client.ClusterRoleBindings().Create(c.t.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		Subjects:   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: user}},
	}, createOptions)
	require.NoError(c.t, err)
}

// awaitRule waits until the API server enforces an RBAC rule. A new rule takes effect shortly after
// the request that created it has returned.
func (c *Cluster) awaitRule(user string, rule *rbacv1.PolicyRule) {
	c.t.Helper()
	client, err := access.NewForConfig(c.Admin)
	require.NoError(c.t, err)
	spec := authorization.SubjectAccessReviewSpec{User: user}
	if len(rule.NonResourceURLs) > 0 {
		spec.NonResourceAttributes = &authorization.NonResourceAttributes{
			Path: rule.NonResourceURLs[0],
			Verb: rule.Verbs[0],
		}
	} else {
		spec.ResourceAttributes = resourceOf(rule)
	}
	require.Eventually(c.t, func() bool {
		review, err := client.SubjectAccessReviews().Create(c.t.Context(),
			&authorization.SubjectAccessReview{Spec: spec}, createOptions)
		return err == nil && review.Status.Allowed
	}, startTimeout, 10*time.Millisecond, "%s may not %v", user, rule)
}

// resourceOf returns one example of an action that the rule allows.
func resourceOf(rule *rbacv1.PolicyRule) *authorization.ResourceAttributes {
	attributes := &authorization.ResourceAttributes{Verb: rule.Verbs[0], Group: rule.APIGroups[0]}
	attributes.Resource, attributes.Subresource, _ = strings.Cut(rule.Resources[0], "/")
	if len(rule.ResourceNames) > 0 {
		attributes.Name = rule.ResourceNames[0]
	}
	return attributes
}
