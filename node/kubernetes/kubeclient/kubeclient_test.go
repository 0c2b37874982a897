package kubeclient

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	coreapply "k8s.io/client-go/applyconfigurations/core/v1"
	rbacapply "k8s.io/client-go/applyconfigurations/rbac/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

type request struct {
	method, url, accept, content, agent string
	body                                string
}

// clients has our clients and client-go's, for one server that rejects everything and keeps the
// last request.
type clients struct {
	core     *Core
	apps     *Apps
	rbac     *RBAC
	requests *SigningRequests
	reviews  *Reviews
	theirs   *kubernetes.Clientset
}

func newClients(t *testing.T, contentType string) (c clients, last *request) {
	t.Helper()
	last = new(request)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		*last = request{
			r.Method, r.URL.String(), r.Header.Get("Accept"), r.Header.Get("Content-Type"), r.UserAgent(), string(body),
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w,
			`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Conflict","message":"no","code":409}`)
	}))
	t.Cleanup(server.Close)
	config := &rest.Config{Host: server.URL, ContentConfig: rest.ContentConfig{ContentType: contentType}}
	var err error
	c.core, err = NewCore(config, nil)
	require.NoError(t, err)
	c.apps, err = NewApps(config, nil)
	require.NoError(t, err)
	c.rbac, err = NewRBAC(config, nil)
	require.NoError(t, err)
	c.requests, err = NewSigningRequests(config, nil)
	require.NoError(t, err)
	c.reviews, err = NewReviews(config)
	require.NoError(t, err)
	c.theirs, err = kubernetes.NewForConfig(config)
	require.NoError(t, err)
	return c, last
}

func errorOf(_ any, err error) error { return err }

// calls returns each call twice: to our clients and to client-go's.
func (c clients) calls(ctx context.Context) map[string][2]func() error {
	seconds := int64(7)
	list := metav1.ListOptions{
		LabelSelector:       "a=b",
		FieldSelector:       "metadata.name=x",
		Limit:               3,
		TimeoutSeconds:      &seconds,
		ResourceVersion:     "5",
		AllowWatchBookmarks: true,
	}
	create := metav1.CreateOptions{FieldManager: "f"}
	update := metav1.UpdateOptions{FieldManager: "f"}
	uid := types.UID("u")
	remove := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}}
	namespace := &core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "n", Labels: map[string]string{"a": "b"}}}
	csr := &certificates.CertificateSigningRequest{
		ObjectMeta: metav1.ObjectMeta{Name: "c"},
		Spec:       certificates.CertificateSigningRequestSpec{Request: []byte("pem")},
	}
	token := authentication.TokenReviewSpec{Token: "t", Audiences: []string{"a"}}
	return map[string][2]func() error{
		"get": {
			func() error { return errorOf(c.core.Pods("p").Get(ctx, "x", metav1.GetOptions{ResourceVersion: "0"})) },
			func() error {
				return errorOf(c.theirs.CoreV1().Pods("p").Get(ctx, "x", metav1.GetOptions{ResourceVersion: "0"}))
			},
		},
		"list": {
			func() error { return errorOf(c.apps.StatefulSets("").List(ctx, list)) },
			func() error { return errorOf(c.theirs.AppsV1().StatefulSets("").List(ctx, list)) },
		},
		"watch": {
			func() error { return errorOf(c.requests.Watch(ctx, list)) },
			func() error { return errorOf(c.theirs.CertificatesV1().CertificateSigningRequests().Watch(ctx, list)) },
		},
		"create": {
			func() error { return errorOf(c.core.Namespaces().Create(ctx, namespace, create)) },
			func() error { return errorOf(c.theirs.CoreV1().Namespaces().Create(ctx, namespace, create)) },
		},
		"delete": {
			func() error { return c.rbac.Roles("n").Delete(ctx, "x", remove) },
			func() error { return c.theirs.RbacV1().Roles("n").Delete(ctx, "x", remove) },
		},
		"patch": {
			func() error {
				return errorOf(c.core.Pods("p").Patch(ctx, "x", types.MergePatchType, []byte(`{}`),
					metav1.PatchOptions{}))
			},
			func() error {
				return errorOf(c.theirs.CoreV1().Pods("p").Patch(ctx, "x", types.MergePatchType,
					[]byte(`{}`), metav1.PatchOptions{}))
			},
		},
		"approve": {
			func() error { return errorOf(c.requests.UpdateApproval(ctx, "c", csr, update)) },
			func() error {
				return errorOf(c.theirs.CertificatesV1().CertificateSigningRequests().UpdateApproval(ctx,
					"c", csr, update))
			},
		},
		"review a token": {
			func() error { return errorOf(c.reviews.Token(ctx, token)) },
			func() error {
				return errorOf(c.theirs.AuthenticationV1().TokenReviews().Create(ctx,
					&authentication.TokenReview{Spec: token}, metav1.CreateOptions{}))
			},
		},
		"review itself": {
			func() error { return errorOf(c.reviews.Self(ctx)) },
			func() error {
				return errorOf(c.theirs.AuthenticationV1().SelfSubjectReviews().Create(ctx,
					&authentication.SelfSubjectReview{}, metav1.CreateOptions{}))
			},
		},
	}
}

// applies returns pairs like calls.
func (c clients) applies(ctx context.Context) map[string][2]func() error {
	options := metav1.ApplyOptions{FieldManager: "f", Force: true}
	labels := map[string]string{"a": "b"}
	notes := map[string]string{"c": "d"}
	meta := ApplyMeta{Name: "x", Namespace: "n", Labels: labels, Annotations: notes}
	hard := core.ResourceList{"pods": resource.MustParse("5"), "requests.cpu": resource.MustParse("1500m")}
	quota := NewApplyConfiguration(core.SchemeGroupVersion, "ResourceQuota", meta)
	quota.Spec = &ApplyLimits{Hard: hard}
	rule := rbac.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"get", "list"}}
	role := NewApplyConfiguration(rbac.SchemeGroupVersion, "Role", meta)
	role.Rules = []rbac.PolicyRule{rule}
	binding := NewApplyConfiguration(rbac.SchemeGroupVersion, "ClusterRoleBinding", ApplyMeta{Name: "x"})
	binding.Subjects = []rbac.Subject{{Kind: rbac.UserKind, APIGroup: rbac.GroupName, Name: "joe"}}
	binding.RoleRef = &rbac.RoleRef{APIGroup: rbac.GroupName, Kind: "ClusterRole", Name: "x"}
	return map[string][2]func() error{
		"apply a namespace": {
			func() error {
				return errorOf(c.core.Namespaces().Apply(ctx,
					NewApplyConfiguration(core.SchemeGroupVersion, "Namespace", ApplyMeta{Name: "x", UID: "u"}),
					options))
			},
			func() error {
				return errorOf(c.theirs.CoreV1().Namespaces().Apply(ctx,
					coreapply.Namespace("x").WithUID("u"), options))
			},
		},
		"apply a quota": {
			func() error { return errorOf(c.core.ResourceQuotas("n").Apply(ctx, quota, options)) },
			func() error {
				return errorOf(c.theirs.CoreV1().ResourceQuotas("n").Apply(ctx, coreapply.ResourceQuota("x", "n").
					WithLabels(labels).WithAnnotations(notes).WithSpec(coreapply.ResourceQuotaSpec().WithHard(hard)),
					options))
			},
		},
		"apply a role": {
			func() error { return errorOf(c.rbac.Roles("n").Apply(ctx, role, options)) },
			func() error {
				return errorOf(c.theirs.RbacV1().Roles("n").Apply(ctx,
					rbacapply.Role("x", "n").WithLabels(labels).WithAnnotations(notes).
						WithRules(rbacapply.PolicyRule().WithAPIGroups(rule.APIGroups...).
							WithResources(rule.Resources...).WithVerbs(rule.Verbs...)),
					options))
			},
		},
		"apply a binding": {
			func() error { return errorOf(c.rbac.ClusterRoleBindings().Apply(ctx, binding, options)) },
			func() error {
				return errorOf(c.theirs.RbacV1().ClusterRoleBindings().Apply(ctx, rbacapply.ClusterRoleBinding("x").
					WithSubjects(rbacapply.Subject().WithKind(rbac.UserKind).WithAPIGroup(rbac.GroupName).
						WithName("joe")).
					WithRoleRef(rbacapply.RoleRef().WithAPIGroup(rbac.GroupName).WithKind("ClusterRole").WithName("x")),
					options))
			},
		},
	}
}

func TestRequestsAndErrorsAreThoseOfClientGo(t *testing.T) {
	t.Parallel()
	for _, contentType := range []string{"", runtime.ContentTypeProtobuf, runtime.ContentTypeJSON} {
		c, last := newClients(t, contentType)
		for _, pairs := range []map[string][2]func() error{c.calls(t.Context()), c.applies(t.Context())} {
			for name, pair := range pairs {
				ours := pair[0]()
				require.True(t, apierrors.IsConflict(ours), "%s: %v", name, ours)
				sent := *last
				theirs := pair[1]()
				require.Equal(t, theirs.Error(), ours.Error(), name)
				compareBodies(t, name, last, &sent)
				require.Equal(t, *last, sent, name)
			}
		}
	}
}

// compareBodies compares JSON regardless of the order of fields, and empties both bodies.
func compareBodies(t *testing.T, name string, want, got *request) {
	t.Helper()
	if len(want.body) > 0 && want.body[0] == '{' {
		require.JSONEq(t, want.body, got.body, name)
		want.body = ""
		got.body = ""
	}
}
