//go:build integration

package clouds

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	admission "k8s.io/api/admissionregistration/v1"
	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// breakWebhook makes all writes of a resource in the namespace of the cloud c, and of its role
// bindings, depend on a webhook that fails.
func (s *scene) breakWebhook(resource string) (repair func()) {
	s.t.Helper()
	ctx := s.t.Context()
	withoutTLS := httptest.NewServer(http.NotFoundHandler())
	s.t.Cleanup(withoutTLS.Close)
	meta := metav1.ObjectMeta{Name: s.namespace("c")}
	hook := admission.ValidatingWebhook{
		Name:                    "policy.example.org",
		AdmissionReviewVersions: []string{"v1"},
		SideEffects:             new(admission.SideEffectClassNone),
		ClientConfig: admission.WebhookClientConfig{
			URL: new("https://" + withoutTLS.Listener.Addr().String()),
		},
		NamespaceSelector: &metav1.LabelSelector{
			MatchLabels: map[string]string{"kubernetes.io/metadata.name": meta.Name},
		},
		Rules: []admission.RuleWithOperations{{
			Operations: []admission.OperationType{admission.Create, admission.Update},
			Rule: admission.Rule{
				APIGroups:   []string{"*"},
				APIVersions: []string{"v1"},
				Resources:   []string{"rolebindings", resource},
			},
		}},
	}
	hooks := s.admin(0).AdmissionregistrationV1().ValidatingWebhookConfigurations()
	configuration := &admission.ValidatingWebhookConfiguration{
		ObjectMeta: meta,
		Webhooks:   []admission.ValidatingWebhook{hook},
	}
	_, err := hooks.Create(ctx, configuration, metav1.CreateOptions{})
	require.NoError(s.t, err)
	probe := &rbac.RoleBinding{ObjectMeta: meta, RoleRef: rbac.RoleRef{Kind: "ClusterRole", Name: "view"}}
	require.Eventually(s.t, func() bool {
		_, err := s.admin(0).RbacV1().RoleBindings(meta.Name).Create(ctx, probe,
			metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return apierrors.IsInternalError(err)
	}, patience, 50*time.Millisecond)
	return func() { require.NoError(s.t, hooks.Delete(ctx, meta.Name, metav1.DeleteOptions{})) }
}

// intercepting calls before ahead of each request with a method for an object of a resource. An
// error replaces the request.
func intercepting(method, resource string, before func(*http.Request) error) func(*Config) {
	return func(c *Config) {
		c.DriftCheckEvery = time.Hour // Otherwise the drift check could do the task's work.
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if r.Method == method && strings.Contains(r.URL.Path, "/"+resource+"/") {
					if err := before(r); err != nil {
						return nil, err
					}
				}
				return next.RoundTrip(r)
			})
		}
	}
}

// staffedCloud leaves no leader. Nina and Omar are in the team web, and Dana is in the team data.
func (s *scene) staffedCloud() {
	s.t.Helper()
	d, stop := s.lead()
	defer stop()
	s.cloudWithTeams()
	s.signIn(d, "web", "nina")
	s.signIn(d, "web", "omar")
	s.signIn(d, "data", "dana")
}

func (s *scene) replaceTeamWeb() {
	s.change(func(c *fsmpb.LogicalCloud) { c.GetIdentities().GetUsers()["web"].Group = "another" })
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
}

func testLeaversWhileBindingsFail(t *testing.T, s *scene) {
	t.Helper()
	s.staffedCloud()
	repair := s.breakWebhook("roles")
	s.setSuspension(&fsmpb.SetSuspension{Subject: "id-nina"})
	s.setSuspension(&fsmpb.SetSuspension{Email: "alice@example.org"})
	d, _ := s.lead(frequentDriftChecks)
	require.Contains(t, s.awaitCode("c", 0, CodeApplyFailed), "policy.example.org")
	require.False(t, s.holds("nina") || s.holds("alice"))
	s.signIn(d, "web", "omar")
	require.Equal(t, map[string]int{"web": 1, "data": 1}, d.TeamSizes(s.row("c", 0)))

	s.setSuspension(&fsmpb.SetSuspension{Subject: "id-nina", Lift: true})
	s.signIn(d, "web", "nina")
	repair()
	s.eventually(s.isReady, "c", "the binding should be written")
	require.False(t, s.binds("alice"))

	s.breakWebhook("resourcequotas")
	bindings := s.admin(0).RbacV1().RoleBindings(s.namespace("c"))
	require.NoError(t, bindings.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	s.eventually(func() bool { return !s.isReady() }, "c", "a cloud without bindings should not be ready")
}

// The first leader dies after the binding has failed, the second after one deletion, and the third
// after all of them.
func testLeaderDiesOverALeaver(t *testing.T, s *scene) {
	t.Helper()
	s.staffedCloud()
	repair := s.breakWebhook("roles")
	s.replaceTeamWeb()
	for _, deletes := range []string{"nobody", "nina"} {
		var reached atomic.Bool
		_, stop := s.lead(intercepting(http.MethodDelete, "serviceaccounts", func(r *http.Request) error {
			if !strings.Contains(r.URL.Path, deletes) {
				reached.Store(true)
				<-r.Context().Done()
			}
			return r.Context().Err()
		}))
		s.eventually(func() bool { return reached.Load() && !s.holds(deletes) }, "c",
			"the leader should delete accounts")
		stop()
		require.True(t, s.holds("omar") && s.binds("dana"))
	}
	for range 2 {
		d, stop := s.lead()
		s.signIn(d, "data", "dana")
		require.False(t, s.holds("omar"))
		stop()
	}
	repair()
	s.lead()
	s.eventually(s.isReady, "c", "the binding should be written")
	require.False(t, s.binds("omar"))
}

func testBindingsHang(t *testing.T, s *scene) {
	t.Helper()
	s.staffedCloud()
	s.replaceTeamWeb()
	hang, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	s.lead(intercepting(http.MethodPatch, "rolebindings", func(*http.Request) error {
		<-hang.Done()
		return context.DeadlineExceeded
	}))
	s.eventually(func() bool { return !s.holds("nina") }, "c", "accounts should not wait for the binding")
	timeOut()
	s.awaitCode("c", 0, CodeApplyFailed)
	require.True(t, s.binds("dana"))

	onlyWeb := &fsmpb.UserPermission{
		Project: project, Cloud: "c", Metadata: named("pods"), Namespace: s.namespace("c"), Users: []string{"web"},
		ApiGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"get", "list"},
	}
	s.put(true, &fsmpb.Object{Kind: &fsmpb.Object_Permission{Permission: onlyWeb}})
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.eventually(func() bool { return !s.binds("dana") }, "c", "a right should be withdrawn from an account that stays")
}

func testSurplusThatCanLogIn(t *testing.T, s *scene) {
	t.Helper()
	s.staffedCloud()
	s.breakWebhook("roles")
	account := memberAccountName("web", teamLabel(s.View(), s.userRow("web")), employee("nina"))
	unlabel := []byte(`{"metadata":{"labels":null}}`)
	accounts := s.admin(0).CoreV1().ServiceAccounts(AccountNamespace)
	must(accounts.Patch(t.Context(), account, types.MergePatchType, unlabel, metav1.PatchOptions{}))(t)
	s.replaceTeamWeb()
	s.lead()
	s.eventually(func() bool { return !s.binds("nina") }, "c",
		"an account that was not deleted should lose its binding")
}

func testBindingsBeforeAccounts(t *testing.T, s *scene) {
	t.Helper()
	s.staffedCloud()
	s.replaceTeamWeb()
	slow, finish := context.WithCancel(t.Context())
	defer finish()
	s.lead(intercepting(http.MethodDelete, "serviceaccounts", func(*http.Request) error {
		<-slow.Done()
		return nil
	}))
	s.eventually(func() bool { return !s.binds("nina") }, "c", "the binding should not wait for accounts")
	assert.True(t, s.holds("nina"))
	finish()
	s.eventually(s.isReady, "c", "the update should end")
	assert.False(t, s.holds("nina"))
}
