//go:build integration

package clouds

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	authorization "k8s.io/api/authorization/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// change replaces fields of the cloud c, without applying them.
func (s *scene) change(do func(*fsmpb.LogicalCloud)) {
	s.t.Helper()
	c := proto.CloneOf(s.get("c"))
	do(c)
	s.put(true, &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: c}})
}

func (s *scene) delete(o *fsmpb.Object) {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(&fsmpb.DeleteObject{Object: o}))
}

func (s *scene) deleteReference(k int) {
	s.t.Helper()
	s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Reference{Reference: s.View().ClusterReference(project, "c", ref(k))}})
}

func (s *scene) update() {
	s.t.Helper()
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.awaitUp("c")
}

// userRow is the row of a user of the cloud c in the first cluster.
func (s *scene) userRow(name string) *fsmpb.Certificate {
	s.t.Helper()
	users := fsm.PlannedSettings(s.get("c")).GetUsers()
	i := slices.IndexFunc(users, func(u *fsmpb.CloudUser) bool { return u.GetName() == name })
	require.GreaterOrEqual(s.t, i, 0, name)
	return s.View().CertificateFor(project, "c", ref(0), users[i].GetGeneration())
}

func (s *scene) logInAs(name string) *kubernetes.Clientset {
	s.t.Helper()
	row := s.userRow(name)
	der, err := s.secrets.CloudKey(s.t.Context(), cloudOf(s.View(), row))
	require.NoError(s.t, err)
	return s.userWith(0, row.GetPem(), der)
}

func (s *scene) awaitLockedOut(user *kubernetes.Clientset) {
	s.t.Helper()
	s.eventually(func() bool { return !mayList(s.t.Context(), user, s.namespace("c")) }, "c",
		"the user should lose access")
}

func noDriftChecks(c *Config) { c.DriftCheckEvery = time.Hour }

func testSeveralUsers(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) {
		c.User = "alice"
		c.Users = []string{"bob"}
	})
	s.instantiate("c")
	s.awaitUp("c")
	space := s.namespace("c")
	alice := s.logInAs("alice")
	bob := s.logInAs("bob")
	s.requireMay(alice, "c", space)
	s.requireMay(bob, "c", space)
	require.NotEqual(t, s.get("c").GetKey().GetPublicKey(), cloudOf(s.View(), s.userRow("bob")).GetKey().GetPublicKey())

	s.change(func(c *fsmpb.LogicalCloud) {
		c.User = "bob"
		c.Users = nil
	})
	s.update()
	s.awaitLockedOut(alice)
	require.True(t, mayList(t.Context(), bob, space), "the kubeconfig of bob stays valid")

	s.change(func(c *fsmpb.LogicalCloud) { c.Users = []string{"alice"} })
	s.update()
	s.requireMay(s.logInAs("alice"), "c", space)
	s.requireMayNot(alice, space) // her former certificate

	alice = s.logInAs("alice")
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.awaitUp("c")
	s.awaitLockedOut(alice)
	s.awaitLockedOut(bob)
	s.requireMay(s.logInAs("bob"), "c", space)
}

func testGroupsAndRoles(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	role := &rbac.ClusterRole{
		ObjectMeta: metav1.ObjectMeta{Name: s.id()},
		Rules: []rbac.PolicyRule{
			{APIGroups: []string{""}, Resources: []string{"services"}, Verbs: []string{"get"}},
		},
	}
	must(s.admin(0).RbacV1().ClusterRoles().Create(t.Context(), role, metav1.CreateOptions{}))(t)
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) {
		c.Groups = []string{"team"}
		c.ClusterRoles = []*fsmpb.ClusterRoleGrant{{Name: role.Name, Groups: []string{"team"}}}
	})
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Permission{Permission: &fsmpb.UserPermission{
		Project:       project,
		Cloud:         "c",
		Metadata:      named("one"),
		Namespace:     s.namespace("c"),
		Resources:     []string{"secrets"},
		Verbs:         []string{"get"},
		ResourceNames: []string{"mine"},
		Users:         []string{"user"},
	}}})
	s.instantiate("c")
	s.awaitUp("c")
	mayGet := func(user, group, kind, name string) bool {
		return must(s.admin(0).AuthorizationV1().SubjectAccessReviews().Create(t.Context(),
			&authorization.SubjectAccessReview{Spec: authorization.SubjectAccessReviewSpec{
				User: user, Groups: []string{group},
				ResourceAttributes: &authorization.ResourceAttributes{
					Namespace: s.namespace("c"), Verb: "get", Resource: kind, Name: name,
				},
			}}, metav1.CreateOptions{}))(t).Status.Allowed
	}
	user := s.get("c").GetKey().GetCommonName()
	s.eventually(func() bool {
		return mayGet("x", "team", "services", "") && mayGet("x", "team", "pods", "") &&
			mayGet(user, "x", "secrets", "mine")
	}, "c", "each member should get its permissions")
	require.False(t, mayGet(user, "x", "services", ""))
	require.False(t, mayGet(user, "x", "secrets", "other"))
	require.False(t, mayGet("x", "team", "secrets", "mine"))

	s.change(func(c *fsmpb.LogicalCloud) { c.Groups = nil })
	s.update()
	s.eventually(func() bool { return !mayGet("x", "team", "services", "") && !mayGet("x", "team", "pods", "") },
		"c", "the group should lose access")
	require.False(t, mayGet(user, "x", "services", ""), "a role without members is not for all")
}

func testExpirationChanges(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	s.change(func(c *fsmpb.LogicalCloud) { c.ExpirationSeconds = 1200 })
	s.update()
	row := s.row("c", 0)
	require.EqualValues(t, 1200+300, (row.GetNotAfterWallMs()-row.GetNotBeforeWallMs())/1000,
		"Kubernetes backdates by five minutes")
}

func testClusterTakenOut(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	s.cloud("c", []int{0, 1})
	s.instantiate("c")
	s.awaitUp("c")
	objects := s.holdings(0)
	serial := s.row("c", 0).GetSerial()
	s.deleteReference(1)
	s.update()
	s.eventually(func() bool { return s.row("c", 1) == nil }, "c", "it should leave the cluster")
	require.Empty(t, s.holdings(1))
	require.Equal(t, objects, s.holdings(0))
	require.Equal(t, serial, s.row("c", 0).GetSerial())
}

func testReferenceRenamed(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	objects := s.holdings(0)
	s.deleteReference(0)
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Reference{Reference: &fsmpb.ClusterReference{
		Project: project, Cloud: "c", Metadata: named("renamed"), Provider: provider, Cluster: clusterName(0),
	}}})
	s.update()
	s.eventually(func() bool { return s.row("c", 0) == nil }, "c", "the former reference should be gone")
	require.Subset(t, s.holdings(0), objects)
}

// The cloud's earlier update still waits, as do all requests that add something.
func testWithdrawalDoesNotWait(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(noDriftChecks)
	s.cloud("c", []int{0})
	s.permit("c", "secrets", s.namespace("c"), "secrets")
	s.instantiate("c")
	s.awaitUp("c")
	user := s.user("c", 0)
	s.requireMay(user, "c", s.namespace("c"))
	w := must(d.worker(t.Context(), clusterKey{provider, clusterName(0)}))(t)
	for range objectSlots {
		w.applySlots <- struct{}{}
	}
	for _, name := range []string{"secrets", "pods"} {
		s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Permission{Permission: s.View().UserPermission(project, "c", name)}})
		s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
		s.eventually(func() bool {
			return apierrors.IsForbidden(
				user.CoreV1().RESTClient().Get().Namespace(s.namespace("c")).Resource(name).Do(t.Context()).Error())
		}, "c", "access to %s should end", name)
	}
}

func testLabelDrift(t *testing.T, s *scene) {
	t.Helper()
	const enforce = "pod-security.kubernetes.io/enforce"
	s.lead(frequentDriftChecks)
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.Labels = map[string]string{"old": "label"} })
	s.instantiate("c")
	s.awaitUp("c")
	s.change(func(c *fsmpb.LogicalCloud) { c.Labels = map[string]string{enforce: "restricted"} })
	s.update()
	namespaces := s.admin(0).CoreV1().Namespaces()
	get := func() *core.Namespace {
		return must(namespaces.Get(t.Context(), s.namespace("c"), metav1.GetOptions{}))(t)
	}
	changed := get()
	require.NotContains(t, changed.Labels, "old")
	changed.Labels[enforce] = "privileged"
	must(namespaces.Update(t.Context(), changed, metav1.UpdateOptions{}))(t)
	s.eventually(func() bool { return get().Labels[enforce] == "restricted" }, "c", "the label should be restored")
}
