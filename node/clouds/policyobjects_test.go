package clouds

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

func planned(permissions []*fsmpb.UserPermission, hard map[string]string) *fsmpb.LogicalCloud {
	return &fsmpb.LogicalCloud{Generation: 7, Namespace: "ns", User: "user", Plan: &fsmpb.CloudPlan{
		Permissions: permissions, Quotas: []*fsmpb.ClusterQuota{{Metadata: named("q"), Hard: hard}},
	}}
}

func TestPolicyObjects(t *testing.T) {
	t.Parallel()
	who := certificate.Owner{ClusterID: "id", Project: "p", Cloud: "c", Generation: 7}
	list, err := policyObjects(who, planned([]*fsmpb.UserPermission{
		{Metadata: named("here"), Namespace: "ns", Resources: []string{"pods"}, Verbs: []string{"get"}},
		{Metadata: named("wide"), ApiGroups: []string{"apps"}, Resources: []string{"*"}, Verbs: []string{"*"}},
	}, map[string]string{"limits.cpu": "4"}), nil)
	require.NoError(t, err)
	var kinds []string
	names := make(map[objectID]bool)
	for _, p := range list {
		kinds = append(kinds, p.resource.Resource)
		names[p.objectID] = true
	}
	require.Equal(t, []string{"resourcequotas", "roles", "clusterroles", "rolebindings", "clusterrolebindings"},
		kinds, "bindings come last")
	require.Len(t, names, 5)
	require.Equal(t, []string{""}, list[1].rule.APIGroups, "no group is the core group")
	require.Empty(t, list[2].namespace)
	require.Equal(t, who.CommonName("user"), list[3].subjects[0].Name)

	_, err = policyObjects(who, planned(nil, map[string]string{"pods": "many"}), nil)
	require.Equal(t, CodeApplyFailed, explain(err).code)
}

// An object that others changed does not match.
func TestChangedObjectsDoNotMatch(t *testing.T) {
	t.Parallel()
	who := certificate.Owner{ClusterID: "id", Project: "p", Cloud: "c", Generation: 7}
	list, err := policyObjects(who, planned([]*fsmpb.UserPermission{
		{Metadata: named("here"), Namespace: "ns", Resources: []string{"pods"}, Verbs: []string{"get"}},
	}, map[string]string{"limits.cpu": "4"}), nil)
	require.NoError(t, err)
	quota := list[0]
	role := list[1]
	binding := list[2]
	meta := metav1.ObjectMeta{Labels: who.Labels()}
	user := binding.subjects[0]
	require.True(t, quota.matches(&core.ResourceQuota{
		ObjectMeta: meta,
		Spec:       core.ResourceQuotaSpec{Hard: quota.hard},
	}))
	require.True(t, role.matches(&rbac.Role{ObjectMeta: meta, Rules: []rbac.PolicyRule{role.rule}}))
	ref := binding.role
	require.True(t, binding.matches(&rbac.RoleBinding{ObjectMeta: meta, Subjects: []rbac.Subject{user}, RoleRef: ref}))
	more := role.rule
	more.Verbs = []string{"get", "delete"}
	for name, is := range map[string]bool{
		"labels":       role.matches(&rbac.Role{Rules: []rbac.PolicyRule{role.rule}}),
		"hard":         quota.matches(&core.ResourceQuota{ObjectMeta: meta}),
		"verbs":        role.matches(&rbac.Role{ObjectMeta: meta, Rules: []rbac.PolicyRule{more}}),
		"another rule": role.matches(&rbac.Role{ObjectMeta: meta, Rules: []rbac.PolicyRule{role.rule, more}}),
		"other subject": binding.matches(&rbac.RoleBinding{
			ObjectMeta: meta,
			Subjects:   []rbac.Subject{{Kind: rbac.UserKind, APIGroup: rbac.GroupName, Name: "x"}},
			RoleRef:    ref,
		}),
		"group": binding.matches(&rbac.RoleBinding{
			ObjectMeta: meta,
			Subjects:   []rbac.Subject{{Kind: rbac.GroupKind, APIGroup: rbac.GroupName, Name: user.Name}},
			RoleRef:    ref,
		}),
		"other role": binding.matches(&rbac.RoleBinding{
			ObjectMeta: meta,
			Subjects:   []rbac.Subject{user},
			RoleRef:    rbac.RoleRef{APIGroup: ref.APIGroup, Kind: "ClusterRole", Name: ref.Name},
		}),
		"other kind": binding.matches(&core.Pod{ObjectMeta: meta}),
	} {
		require.False(t, is, name)
	}
}

func TestRetriesBackOff(t *testing.T) {
	t.Parallel()
	c := &Config{RetryMin: 500 * time.Millisecond, RetryMax: time.Minute}
	for failures, most := range map[int]time.Duration{
		1: 500 * time.Millisecond, 2: time.Second, 7: 32 * time.Second, 8: time.Minute, 1000: time.Minute,
	} {
		for range 20 {
			pause := c.backoffAfter(failures)
			require.GreaterOrEqual(t, pause, most/2, failures)
			require.LessOrEqual(t, pause, most, failures)
		}
	}
}

// Subscribers are notified of every kind of change.
func TestCSRCacheNotifiesSubscribers(t *testing.T) {
	t.Parallel()
	s := newCSRCache()
	one := &certificates.CertificateSigningRequest{ObjectMeta: metav1.ObjectMeta{Name: "one"}}
	two := &certificates.CertificateSigningRequest{ObjectMeta: metav1.ObjectMeta{Name: "two"}}
	changed, stop := s.subscribe("one")
	woken := func() bool {
		select {
		case <-changed:
			return true
		default:
			return false
		}
	}
	require.NoError(t, s.Add(two))
	require.False(t, woken())
	require.NoError(t, s.Add(one))
	require.NoError(t, s.Update(one))
	require.True(t, woken())
	require.False(t, woken(), "twice is as good as once")
	require.Same(t, one, s.get("one"))
	require.NoError(t, s.Replace([]any{two}, "9"))
	require.True(t, woken())
	require.Nil(t, s.get("one"))
	require.NoError(t, s.Delete(one))
	require.True(t, woken())
	require.NoError(t, s.Resync())
	require.True(t, woken())
	require.Error(t, s.Add(&core.Pod{}))
	require.Error(t, s.Delete(&core.Pod{}))
	require.Error(t, s.Replace([]any{&core.Pod{}}, "10"))
	_, stopSecond := s.subscribe("one")
	stop()
	require.Len(t, s.waiters, 1, "the first may not end the second's")
	stopSecond()
	require.Empty(t, s.waiters)
}

func TestInvalidConfigIsRejected(t *testing.T) {
	t.Parallel()
	_, err := New(Config{})
	require.ErrorIs(t, err, ErrConfig)
	cfg, err := Config{Secrets: NewSecrets(nil, nil)}.complete()
	require.NoError(t, err)
	require.Equal(t, 20*time.Second, cfg.DriftCheckEvery)
	require.Equal(t, time.Minute, cfg.StuckAfter)
}
