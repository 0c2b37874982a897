//go:build integration

package clouds

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

func frequentDriftChecks(c *Config) { c.DriftCheckEvery = 300 * time.Millisecond }

// A paused leader applies objects of an earlier generation.
func testDriftCheck(t *testing.T, s *scene) {
	t.Helper()
	_, stop := s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	cloud := s.get("c")
	c := s.connection(0)
	list := must(policyObjects(ownerOf(s.View(), s.row("c", 0)), cloud, nil))(t)
	old := s.user("c", 0)
	s.requireMay(old, "c", s.namespace("c"))
	stop()
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	_, stop = s.lead(frequentDriftChecks)
	s.awaitUp("c")
	for i := range list {
		require.NoError(t, list[i].apply(t.Context(), c))
	}
	s.eventually(func() bool { return len(s.holdings(0)) == 5 }, "c", "objects of the old generation should be deleted")
	s.eventually(func() bool { return !mayList(t.Context(), old, s.namespace("c")) }, "c",
		"its user should have no permissions")
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))

	s.terminate("c")
	s.awaitTerminated("c")
	stop() // or a drift check could delete the namespace before the objects are in it
	late := &clusterWorker{
		controller:     &Controller{},
		key:            clusterKey{provider, "k0"},
		session:        s,
		namespaceLocks: make(map[string]*sync.Mutex),
	}
	must(late.prepareNamespace(t.Context(), c, cloud))(t)
	for i := range list {
		require.NoError(t, list[i].apply(t.Context(), c))
	}
	s.lead(frequentDriftChecks)
	s.requireNothing(0)
}

// Deleted and changed objects are applied again.
func testDrift(t *testing.T, s *scene) {
	t.Helper()
	s.lead(frequentDriftChecks)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	space := s.namespace("c")
	access := s.admin(0).RbacV1()
	name := ownerOf(s.View(), s.row("c", 0)).ObjectName(kindPermission, "pods")
	require.NoError(t, access.RoleBindings(space).Delete(t.Context(), name, metav1.DeleteOptions{}))
	s.eventually(func() bool {
		_, err := access.RoleBindings(space).Get(t.Context(), name, metav1.GetOptions{})
		return err == nil
	}, "c", "the binding is back")
	role, err := access.Roles(space).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	role.Rules = append(role.Rules, rbac.PolicyRule{
		APIGroups: []string{"*"},
		Resources: []string{"*"},
		Verbs:     []string{"*"},
	})
	_, err = access.Roles(space).Update(t.Context(), role, metav1.UpdateOptions{})
	require.NoError(t, err)
	s.eventually(func() bool {
		role, err := access.Roles(space).Get(t.Context(), name, metav1.GetOptions{})
		return err == nil && len(role.Rules) == 1
	}, "c", "the role is as before")
	require.NoError(t, s.admin(0).CoreV1().Namespaces().Delete(t.Context(), space, metav1.DeleteOptions{}))
	s.eventually(func() bool {
		namespace, err := s.admin(0).CoreV1().Namespaces().Get(t.Context(), space, metav1.GetOptions{})
		return err == nil && namespace.DeletionTimestamp == nil &&
			slices.ContainsFunc(s.holdings(0), func(name string) bool {
				return strings.HasPrefix(name, "rolebindings")
			})
	}, "c", "the namespace is back, with what was in it")
	s.eventually(func() bool { return s.row("c", 0).GetCode() == "" }, "c", "no problem should remain reported")
}

// After a restore, objects of newer states must not be deleted.
func testNewerState(t *testing.T, s *scene) {
	t.Helper()
	later := certificate.Owner{ClusterID: s.id(), Project: project, Cloud: "later", Generation: 1000}
	p := policyObject{
		objectID: objectID{clusterRoles, "", later.ObjectName(kindPermission, "p")},
		owner:    later,
		rule: rbac.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"get"},
		},
	}
	earlier := p
	earlier.owner.Generation = 0
	earlier.name = earlier.owner.ObjectName(kindPermission, "p")
	c := s.connection(0)
	require.NoError(t, p.apply(t.Context(), c))
	require.NoError(t, earlier.apply(t.Context(), c))
	s.lead(frequentDriftChecks)
	want := []string{p.String()}
	require.Eventually(t, func() bool { return slices.Equal(s.holdings(0), want) }, patience, 10*pollInterval)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	require.Contains(t, s.holdings(0), p.String())
	require.NoError(t, c.rbac.ClusterRoles().Delete(t.Context(), p.name, metav1.DeleteOptions{}))
}
