//go:build integration

package clouds

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// limitedCloud creates and instantiates the cloud c as a caller with limits does.
func (s *scene) limitedCloud() {
	s.t.Helper()
	s.cloud("c", []int{0}, withLabels(map[string]string{"team": "a"}))
	s.propose(fsmpb.NewCommand(&fsmpb.ActOnCloud{
		Project: project, Cloud: "c", Action: fsmpb.ActOnCloud_ACTION_INSTANTIATE,
		NamespaceChoice: fsmpb.NamespaceChoice_NAMESPACE_CHOICE_LIMITED,
	}))
}

func (s *scene) deleteCloud() {
	s.t.Helper()
	s.awaitTerminated("c")
	s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: s.get("c")}})
}

func (s *scene) adopt() {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(&fsmpb.ActOnCloud{
		Project: project, Cloud: "c", Action: fsmpb.ActOnCloud_ACTION_UPDATE,
		NamespaceChoice: fsmpb.NamespaceChoice_NAMESPACE_CHOICE_FREE,
		AdoptNamespaces: []string{fsm.NamespacePath(provider, clusterName(0), s.namespace("c"))},
	}))
}

// requireWithheld requires that the cloud c is refused its namespace, and has no objects there.
func (s *scene) requireWithheld() {
	s.t.Helper()
	require.Contains(s.t, s.awaitCode("c", 0, CodeNamespaceNotOwned), "--adopt-namespace provider/k0/")
	require.False(s.t, s.isReady())
	ofCloud := metav1.ListOptions{LabelSelector: "keysteward.io/cloud"}
	bindings, err := s.admin(0).RbacV1().RoleBindings(s.namespace("c")).List(s.t.Context(), ofCloud)
	require.NoError(s.t, err)
	require.Empty(s.t, bindings.Items)
	limits, err := s.admin(0).CoreV1().ResourceQuotas(s.namespace("c")).List(s.t.Context(), ofCloud)
	require.NoError(s.t, err)
	require.Empty(s.t, limits.Items)
}

func (s *scene) setCreatedFor(value string) {
	s.t.Helper()
	patch := `{"metadata":{"annotations":{"` + annotationCreatedFor + `":` + value + `}}}`
	_, err := s.admin(0).CoreV1().Namespaces().Patch(s.t.Context(), s.namespace("c"), types.MergePatchType,
		[]byte(patch), metav1.PatchOptions{})
	require.NoError(s.t, err)
}

func testNamespaceNeedsAdoption(t *testing.T, s *scene) {
	t.Helper()
	before := s.applyNamespace("kubectl", nil)
	s.lead()
	s.limitedCloud()
	s.requireWithheld()
	s.terminate("c")
	s.deleteCloud()
	require.Equal(t, before, s.requireNamespace())
	s.limitedCloud()
	s.requireWithheld()
	s.adopt()
	s.awaitUp("c")
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))
}

func testProjectGetsItsNamespaceAgain(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	for range 2 {
		s.limitedCloud()
		s.awaitUp("c")
		s.requireMay(s.user("c", 0), "c", s.namespace("c"))
		s.terminateKeeping("c")
		s.deleteCloud()
	}
}

func testNamespaceAppearsBeforeItsCreation(t *testing.T, s *scene) {
	t.Helper()
	appear := sync.OnceFunc(func() { s.applyNamespace("kubectl", nil) })
	s.lead(func(c *Config) {
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/namespaces") {
					appear()
				}
				return next.RoundTrip(r)
			})
		}
	})
	s.limitedCloud()
	s.requireWithheld()
}

func testNamespaceOfAnotherProject(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(noDriftChecks)
	s.limitedCloud()
	s.awaitUp("c")
	s.setCreatedFor("null") // An earlier version created it.
	s.update()

	s.setCreatedFor(`"other"`)
	before := s.requireNamespace()
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.requireWithheld()
	require.Equal(
		t,
		NamespaceFate{Reason: keptAsNotOwned},
		d.NamespaceFate(t.Context(), s.View(), s.row("c", 0), RemovalOptions{}),
	)
	s.terminate("c")
	s.deleteCloud()
	require.Equal(t, before, s.requireNamespace())

	s.limitedCloud()
	s.adopt()
	s.awaitUp("c")
	require.False(t, isCreatedFor(s.View(), "other", s.requireNamespace()), "it now has this project's content")
}

// useInOtherProject instantiates and terminates an unlimited caller's cloud of another project in
// the namespace of the cloud c, and keeps the namespace.
func (s *scene) useInOtherProject() {
	s.t.Helper()
	terminate := s.startOtherProject()
	terminate()
}

// startOtherProject is the first half of useInOtherProject, and returns the second.
func (s *scene) startOtherProject() (terminate func()) {
	s.t.Helper()
	const other = "other"
	for _, o := range []*fsmpb.Object{
		{Kind: &fsmpb.Object_Project{Project: &fsmpb.Project{Metadata: named(other)}}},
		{Kind: &fsmpb.Object_Cloud{Cloud: &fsmpb.LogicalCloud{
			Project: other, Metadata: named("c"), Namespace: s.namespace("c"), User: "user",
			ClusterRoles: []*fsmpb.ClusterRoleGrant{{Name: "view"}},
		}}},
		{Kind: &fsmpb.Object_Reference{Reference: &fsmpb.ClusterReference{
			Project: other, Cloud: "c", Metadata: named(ref(0)), Provider: provider, Cluster: clusterName(0),
		}}},
	} {
		s.put(false, o)
	}
	act := func(action fsmpb.ActOnCloud_Action, want fsmpb.CloudState) {
		s.propose(fsmpb.NewCommand(&fsmpb.ActOnCloud{
			Project: other, Cloud: "c", Action: action, KeepNamespace: action == fsmpb.ActOnCloud_ACTION_TERMINATE,
		}))
		s.eventually(func() bool { return s.View().Cloud(other, "c").GetState() == want }, "c", "%v", want)
	}
	act(fsmpb.ActOnCloud_ACTION_INSTANTIATE, fsmpb.CloudState_CLOUD_STATE_INSTANTIATED)
	return func() { act(fsmpb.ActOnCloud_ACTION_TERMINATE, fsmpb.CloudState_CLOUD_STATE_TERMINATED) }
}

// cloudInOldNamespace gives a limited caller's cloud c a namespace as 0.11.0 created it.
func (s *scene) cloudInOldNamespace() {
	s.t.Helper()
	s.limitedCloud()
	s.awaitUp("c")
	s.setCreatedFor("null")
}

func testOldNamespaceIsNotedWhenLeft(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	s.cloudInOldNamespace()
	s.terminateKeeping("c")
	s.deleteCloud()
	s.limitedCloud()
	s.awaitUp("c")
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))
}

func testOldNamespaceIsNotedWhileUsed(t *testing.T, s *scene) {
	t.Helper()
	s.lead(frequentDriftChecks)
	s.cloudInOldNamespace()
	s.eventually(func() bool { return s.requireNamespace().Annotations[annotationCreatedFor] == project }, "c",
		"a drift check should note the owner")
}

// othersInOldNamespace lets another project use the kept namespace of the cloud c, as under 0.11.0.
func (s *scene) othersInOldNamespace() (terminate func()) {
	s.t.Helper()
	s.cloudInOldNamespace()
	s.terminateKeeping("c")
	s.awaitTerminated("c")
	terminate = s.startOtherProject()
	s.setCreatedFor("null")
	return terminate
}

func testOldNamespaceIsDisownedWhenLeft(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	terminateOther := s.othersInOldNamespace()
	terminateOther()
	s.instantiate("c")
	s.requireWithheld()
}

func testOldNamespaceIsLeftDespitePolicy(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	terminateOther := s.othersInOldNamespace()
	s.admitOnly("namespaces", "false")
	terminateOther()
	require.NotContains(t, s.requireNamespace().Annotations, annotationCreatedFor)
}

func testOldNamespaceIsDisowned(t *testing.T, s *scene) {
	t.Helper()
	s.lead(noDriftChecks)
	s.limitedCloud()
	s.awaitUp("c")
	s.setCreatedFor("null") // An earlier version created it.
	s.update()
	require.Equal(t, s.row("c", 0).GetProject(), s.requireNamespace().Annotations[annotationCreatedFor])
	s.terminateKeeping("c")
	s.awaitTerminated("c")
	s.setCreatedFor("null")
	s.useInOtherProject()
	s.instantiate("c")
	s.requireWithheld()
}

func testRsyncNamespaceOfAnotherProject(t *testing.T, s emco) {
	t.Helper()
	_, stop := s.lead()
	s.useInOtherProject()
	before := s.requireNamespace()
	s.limitedCloud()
	s.requireWithheld()
	require.Equal(t, before, s.requireNamespace())

	// Once the namespace is deleted, its name is free, and the new one stays the project's.
	require.NoError(t, s.admin(0).CoreV1().Namespaces().Delete(t.Context(), before.Name, metav1.DeleteOptions{}))
	s.awaitUp("c")
	stop()
	s.lead()
	require.Equal(t, "b", s.relabel(map[string]string{"team": "b"})["team"])
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))
}

func testRsyncMarkerIsDeleted(t *testing.T, s emco) {
	t.Helper()
	s.lead()
	s.limitedCloud()
	s.awaitUp("c")
	bindings := s.admin(0).RbacV1().RoleBindings(s.namespace("c"))
	list := must(bindings.List(t.Context(), metav1.ListOptions{LabelSelector: "!keysteward.io/cloud"}))(t)
	require.Len(t, list.Items, 1)
	marker := list.Items[0]
	require.NoError(t, bindings.Delete(t.Context(), marker.Name, metav1.DeleteOptions{}))
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	require.Contains(t, s.awaitCode("c", 0, CodeNamespaceNotOwned), "RoleBinding "+marker.Name+", is missing")

	marker.ObjectMeta = metav1.ObjectMeta{Name: marker.Name}
	must(bindings.Create(t.Context(), &marker, metav1.CreateOptions{}))(t)
	s.awaitUp("c")
}
