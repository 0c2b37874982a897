package kubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	authorization "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	access "k8s.io/client-go/kubernetes/typed/authorization/v1"
	rbac "k8s.io/client-go/kubernetes/typed/rbac/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// Grant is one permission or ClusterRole of a logical cloud's file.
type Grant struct {
	// Namespace is empty for the whole cluster.
	Namespace string
	// Either Rule or ClusterRole is set.
	Rule        rbacv1.PolicyRule
	ClusterRole string
	// A grant without Users and Groups is for all users.
	Users, Groups []string
}

// Promise is what a logical cloud promises to one user when the cloud is reported as ready.
type Promise struct {
	// User is the name in the cloud's file, and LogsInAs is a prefix of the user's name in
	// Kubernetes.
	User, LogsInAs string
	// Namespace is the cloud's namespace.
	Namespace string
	// Grants are all grants of the cloud, including the grants for other users.
	Grants []Grant
}

// authorizerLag is how long the API server may take to see a new role or binding, which it learns
// from a watch.
const authorizerLag = 5 * time.Second

// RequireKept fails the test unless [Cluster.Judge] accepts the kubeconfig.
func (c *Cluster) RequireKept(t testing.TB, kubeconfig []byte, p Promise) {
	t.Helper()
	err := c.Judge(t.Context(), kubeconfig, p)
	for deadline := time.Now().Add(authorizerLag); err != nil && time.Now().Before(deadline); {
		time.Sleep(50 * time.Millisecond)
		err = c.Judge(t.Context(), kubeconfig, p)
	}
	require.NoError(t, err, "the cloud is called ready, but not for %s", p.User)
}

// Judge returns an error unless a kubeconfig logs in as the promised user, and has the promised
// rights and no others. It compares the rules that the API server reports in the namespaces of the
// promise, and in kube-system, where all cluster-wide rights show.
func (c *Cluster) Judge(ctx context.Context, kubeconfig []byte, p Promise) error {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	self, err := logIn(ctx, config, p.LogsInAs)
	if err != nil {
		return err
	}
	otherUser := rest.CopyConfig(c.Admin)
	otherUser.Impersonate = rest.ImpersonationConfig{UserName: "kubetest-stranger", Groups: self.Groups}
	commonRights, err := rightsIn(ctx, otherUser, metav1.NamespaceSystem)
	if err != nil {
		return err
	}
	namespaces := sets.New(p.Namespace, metav1.NamespaceSystem)
	for _, g := range p.Grants {
		namespaces.Insert(g.Namespace)
	}
	for namespace := range namespaces.Delete("") {
		has, err := rightsIn(ctx, config, namespace)
		if err != nil {
			return err
		}
		promised, err := c.promisedIn(ctx, p, namespace)
		if err != nil {
			return err
		}
		if missing := promised.Difference(has); len(missing) > 0 {
			return fmt.Errorf("missing rights in %s: %q", namespace, sets.List(missing))
		}
		if surplus := has.Difference(promised).Difference(commonRights); len(surplus) > 0 {
			return fmt.Errorf("surplus rights in %s: %q", namespace, sets.List(surplus))
		}
	}
	return nil
}

func logIn(ctx context.Context, config *rest.Config, namePrefix string) (self authentication.UserInfo, err error) {
	reviews, err := kubeclient.NewReviews(config)
	if err == nil {
		self, err = reviews.Self(ctx)
	}
	isSpecial := func(group string) bool {
		return group != "system:authenticated" && !strings.HasPrefix(group, "system:serviceaccounts")
	}
	switch {
	case err != nil:
		return self, fmt.Errorf("no login: %w", err)
	case !strings.HasPrefix(self.Username, namePrefix), slices.ContainsFunc(self.Groups, isSpecial):
		return self, fmt.Errorf("logs in as %s of %q, expected %s", self.Username, self.Groups, namePrefix)
	}
	return self, nil
}

func rightsIn(ctx context.Context, config *rest.Config, namespace string) (sets.Set[string], error) {
	client, err := access.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	question := &authorization.SelfSubjectRulesReview{
		Spec: authorization.SelfSubjectRulesReviewSpec{Namespace: namespace},
	}
	review, err := client.SelfSubjectRulesReviews().Create(ctx, question, createOptions)
	if err != nil {
		return nil, err
	}
	rights := sets.New[string]()
	for _, r := range review.Status.ResourceRules {
		addRights(rights, rbacv1.PolicyRule{
			Verbs:         r.Verbs,
			APIGroups:     r.APIGroups,
			Resources:     r.Resources,
			ResourceNames: r.ResourceNames,
		})
	}
	for _, r := range review.Status.NonResourceRules {
		rights.Insert(fmt.Sprint(r.Verbs, r.NonResourceURLs))
	}
	return rights, nil
}

func (c *Cluster) promisedIn(ctx context.Context, p Promise, namespace string) (sets.Set[string], error) {
	client, err := rbac.NewForConfig(c.Admin)
	if err != nil {
		return nil, err
	}
	rights := sets.New[string]()
	for _, g := range p.Grants {
		forUser := len(g.Users)+len(g.Groups) == 0 || slices.Contains(g.Users, p.User)
		applies := g.Namespace == "" || g.Namespace == namespace
		switch {
		case !forUser || !applies:
		case g.ClusterRole == "":
			addRights(rights, g.Rule)
		default:
			role, err := client.ClusterRoles().Get(ctx, g.ClusterRole, metav1.GetOptions{})
			if err != nil {
				return nil, err
			}
			addRights(rights, role.Rules...)
		}
	}
	return rights, nil
}

func addRights(rights sets.Set[string], rules ...rbacv1.PolicyRule) {
	for _, r := range rules {
		for _, verb := range r.Verbs {
			for _, group := range r.APIGroups {
				for _, resource := range r.Resources {
					rights.Insert(fmt.Sprintf("%s %s.%s %s", verb, resource, group, r.ResourceNames))
				}
			}
		}
	}
}
