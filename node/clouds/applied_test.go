package clouds

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"
	coreapply "k8s.io/client-go/applyconfigurations/core/v1"
	rbacapply "k8s.io/client-go/applyconfigurations/rbac/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// An additional field would be managed by us: the API server records the manager of each field.
func TestAppliedFieldsAreThoseOfClientGo(t *testing.T) {
	t.Parallel()
	who := certificate.Owner{ClusterID: "id", Project: "p", Cloud: "c", Generation: 7}
	list, err := policyObjects(who, planned([]*fsmpb.UserPermission{
		{Metadata: named("here"), Namespace: "ns", Resources: []string{"pods"}, Verbs: []string{"get"}},
		{Metadata: named("wide"), ApiGroups: []string{"apps"}, Resources: []string{"*"}, Verbs: []string{"*"}},
	}, map[string]string{"limits.cpu": "4", "pods": "5"}), nil)
	require.NoError(t, err)
	require.Len(t, list, 5)
	quota := list[0]
	role := list[1]
	clusterRole := list[2]
	binding := list[3]
	clusterBinding := list[4]
	rule := func(p policyObject) *rbacapply.PolicyRuleApplyConfiguration {
		return rbacapply.PolicyRule().WithAPIGroups(p.rule.APIGroups...).WithResources(p.rule.Resources...).
			WithVerbs(p.rule.Verbs...)
	}
	user := rbacapply.Subject().WithKind(rbac.UserKind).WithAPIGroup(rbac.GroupName).WithName(who.CommonName("user"))
	ref := func(kind, name string) *rbacapply.RoleRefApplyConfiguration {
		return rbacapply.RoleRef().WithAPIGroup(rbac.GroupName).WithKind(kind).WithName(name)
	}
	labels := who.Labels()
	notes := who.Annotations()
	for i, want := range []any{
		coreapply.ResourceQuota(quota.name,
			"ns").WithLabels(labels).WithAnnotations(notes).
			WithSpec(coreapply.ResourceQuotaSpec().WithHard(quota.hard)),
		rbacapply.Role(role.name, "ns").WithLabels(labels).WithAnnotations(notes).WithRules(rule(role)),
		rbacapply.ClusterRole(clusterRole.name).WithLabels(labels).WithAnnotations(notes).WithRules(rule(clusterRole)),
		rbacapply.RoleBinding(binding.name, "ns").WithLabels(labels).WithAnnotations(notes).WithSubjects(user).
			WithRoleRef(ref("Role",
				binding.name)),
		rbacapply.ClusterRoleBinding(clusterBinding.name).WithLabels(labels).WithAnnotations(notes).WithSubjects(user).
			WithRoleRef(ref(
				"ClusterRole", clusterBinding.name)),
	} {
		theirs, err := json.Marshal(want)
		require.NoError(t, err)
		ours, err := json.Marshal(list[i].configuration())
		require.NoError(t, err)
		require.JSONEq(t, string(theirs), string(ours))
	}
}
