//go:build integration

package clouds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admission "k8s.io/api/admissionregistration/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	contact      = "Team A <a@example.org>"
	policyDenial = "the company says no"
)

func withContact(c *fsmpb.LogicalCloud) { c.Annotations = map[string]string{"contact": contact} }

// admitOnly makes the first cluster refuse the namespace of the cloud c, or the role bindings in
// it, unless an expression is true.
func (s *scene) admitOnly(resource, expression string) {
	s.t.Helper()
	ctx := s.t.Context()
	meta := metav1.ObjectMeta{Name: s.namespace("c")}
	policy := &admission.ValidatingAdmissionPolicy{ObjectMeta: meta}
	rule := admission.NamedRuleWithOperations{}
	rule.Operations = []admission.OperationType{admission.Create, admission.Update}
	rule.Rule = admission.Rule{APIGroups: []string{"*"}, APIVersions: []string{"v1"}, Resources: []string{resource}}
	policy.Spec.MatchConstraints = &admission.MatchResources{ResourceRules: []admission.NamedRuleWithOperations{rule}}
	where := map[string]string{"namespaces": "object.metadata.name", "rolebindings": "request.namespace"}[resource]
	expression = fmt.Sprintf("%s != '%s' || (%s)", where, meta.Name, expression)
	policy.Spec.Validations = []admission.Validation{{Expression: expression, Message: policyDenial}}
	admin := s.admin(0)
	_, err := admin.AdmissionregistrationV1().ValidatingAdmissionPolicies().Create(ctx, policy, metav1.CreateOptions{})
	require.NoError(s.t, err)
	binding := &admission.ValidatingAdmissionPolicyBinding{ObjectMeta: meta}
	binding.Spec.PolicyName = meta.Name
	binding.Spec.ValidationActions = []admission.ValidationAction{admission.Deny}
	_, err = admin.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Create(ctx,
		binding, metav1.CreateOptions{})
	require.NoError(s.t, err)
	dryRun := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	probe := &rbac.RoleBinding{ObjectMeta: meta, RoleRef: rbac.RoleRef{Kind: "ClusterRole", Name: "view"}}
	require.Eventually(s.t, func() bool {
		_, ofNamespace := admin.CoreV1().Namespaces().Create(ctx, &core.Namespace{ObjectMeta: meta}, dryRun)
		_, ofBinding := admin.RbacV1().RoleBindings(meta.Name).Create(ctx, probe, dryRun)
		return strings.Contains(fmt.Sprint(ofNamespace, ofBinding), policyDenial)
	}, patience, 100*time.Millisecond)
}

func (s *scene) isReady() bool { return IsReady(s.View(), s.row("c", 0), time.Now()) }

// requireRights judges a user of the cloud c, whether or not the cloud is called ready.
func (s *scene) requireRights(user string) {
	s.t.Helper()
	s.eventually(func() bool { return s.userRow(user).GetPem() != "" }, "c", "%s should get a certificate", user)
	text, promise := s.promiseOf(s.kube[0], s.userRow(user))
	s.kube[0].RequireKept(s.t, text, promise)
}

func testPolicyOnNamespaces(t *testing.T, s *scene) {
	t.Helper()
	s.admitOnly("namespaces", "'owner' in object.metadata.labels && 'contact' in object.metadata.annotations")
	s.lead(frequentDriftChecks)
	s.cloud("c", []int{0}, withLabels(map[string]string{"owner": "a", "old": "x"}), withContact,
		func(c *fsmpb.LogicalCloud) { c.Annotations["old"] = "x" })
	s.instantiate("c")
	s.awaitUp("c")

	s.change(withContact)
	require.NotContains(t, s.relabel(map[string]string{"owner": "b", "new": "y"}), "old")
	require.NotContains(t, s.relabel(map[string]string{"owner": "c"}), "new")
	registration := provider + "/" + clusterName(0)
	annotations := map[string]string{
		"contact":              contact,
		annotationCreatedBy:    s.id(),
		annotationCreatedFor:   project,
		annotationRegistration: registration,
	}
	require.Equal(t, annotations, s.requireNamespace().Annotations)

	patch := []byte(`{"metadata":{"annotations":{"contact":"nobody"}}}`)
	must(s.admin(0).CoreV1().Namespaces().Patch(t.Context(), s.namespace("c"), types.MergePatchType,
		patch, metav1.PatchOptions{}))(t)
	s.eventually(func() bool { return s.requireNamespace().Annotations["contact"] == contact }, "c",
		"the annotation should be repaired")
}

func testPolicyComesLater(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(frequentDriftChecks)
	s.cloud("c", []int{0}, withLabels(map[string]string{"team": "a"}))
	s.instantiate("c")
	s.awaitUp("c")
	s.admitOnly("namespaces", "false")
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.awaitUp("c")

	old := s.user("c", 0)
	s.requireMay(old, "c", s.namespace("c"))
	s.change(withLabels(map[string]string{"team": "b"}))
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	require.Contains(t, s.awaitCode("c", 0, CodeApplyFailed), policyDenial)
	s.requireRights("user")
	s.awaitLockedOut(old)
	require.False(t, s.isReady())

	s.terminateKeeping("c")
	s.awaitTerminated("c")
	require.Contains(t, s.remarks(), policyDenial)
	s.awaitDriftChecks(d, "c", 4)
	require.Nil(t, s.requireNamespace().DeletionTimestamp)
}

func testPolicyOnBindings(t *testing.T, s *scene) {
	t.Helper()
	s.lead(frequentDriftChecks)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	s.admitOnly("rolebindings", "false")
	s.change(func(c *fsmpb.LogicalCloud) { c.Users = []string{"bob"} })
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	require.Contains(t, s.awaitCode("c", 0, CodeApplyFailed), policyDenial)
	s.requireRights("user")

	s.change(func(c *fsmpb.LogicalCloud) { c.Users = nil })
	s.update()
	s.eventually(s.isReady, "c", "nothing has to change")
	bindings := s.admin(0).RbacV1().RoleBindings(s.namespace("c"))
	require.NoError(t, bindings.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	s.eventually(func() bool { return !s.isReady() }, "c", "a binding that cannot be repaired should end the readiness")
}
