//go:build integration

package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (s *scene) terminateKeeping(cloud string) {
	s.t.Helper()
	act := &fsmpb.ActOnCloud{
		Project:       project,
		Cloud:         cloud,
		Action:        fsmpb.ActOnCloud_ACTION_TERMINATE,
		KeepNamespace: true,
	}
	s.propose(fsmpb.NewCommand(act))
}

// requireKept requires that the first cluster has the namespace of the cloud c, and nothing else of
// the scene.
func (s *scene) requireKept() {
	s.t.Helper()
	s.requireNothing(0)
	require.Nil(s.t, s.requireNamespace().DeletionTimestamp)
}

func testNamespaceKept(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(frequentDriftChecks)
	s.cloud("c", []int{0}, withLabels(map[string]string{enforce: "baseline"}))
	s.instantiate("c")
	s.awaitUp("c")
	s.createClaim()
	preview := func(keep bool) NamespaceFate { return s.preview(d, RemovalOptions{Keep: keep, Delete: !keep}) }
	require.Equal(t, NamespaceFate{Deleted: true, VolumeClaims: []string{"database"}}, preview(false))
	require.False(t, preview(true).Deleted)

	user := s.user("c", 0)
	s.requireMay(user, "c", s.namespace("c"))
	s.terminateKeeping("c")
	s.awaitTerminated("c")
	s.awaitLockedOut(user)
	s.requireKept()
	require.Equal(t, "baseline", s.requireNamespace().Labels[enforce])

	s.change(withLabels(nil))
	s.instantiate("c")
	s.awaitUp("c")
	require.NotContains(t, s.requireNamespace().Labels, enforce)
	require.Equal(t, NamespaceFate{Reason: keptOnRequest}, preview(false))
	s.terminateDeleting()
	s.awaitTerminated("c")
	s.requireKept()
}

// The cloud, and then also the registration, are deleted before a leader reaches the cluster. Only
// the drift check cleans up.
func testKeptWithoutItsCloud(t *testing.T, s *scene) {
	t.Helper()
	for _, registeredAgain := range []bool{false, true} {
		s := newScene(t, s.kube[0])
		_, stop := s.lead()
		s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.KeepNamespace = true })
		s.instantiate("c")
		s.awaitUp("c")
		stop()
		s.terminate("c")
		s.act("c", fsmpb.ActOnCloud_ACTION_STOP)
		s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: s.get("c")}})
		if registeredAgain {
			s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Cluster{
				Cluster: s.View().KubernetesCluster(provider, clusterName(0)),
			}})
			s.register(clusterName(0), s.kube[0].AdminKubeconfig, false)
		}
		d, _ := s.lead(frequentDriftChecks)
		s.awaitDriftChecks(d, "c", 2)
		require.Nil(t, s.requireNamespace().DeletionTimestamp)
		require.Subset(t, []string{"namespace " + s.namespace("c")}, s.holdings(0))
	}
}

// A cloud that leaves a shared namespace last does not delete the data that another one has kept.
func testKeptAndShared(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.KeepNamespace = true })
	s.cloud("d", []int{0}, func(c *fsmpb.LogicalCloud) { c.Namespace = s.namespace("c") })
	s.instantiate("c", "d")
	s.awaitUp("c", "d")
	for _, cloud := range []string{"c", "d"} {
		s.terminate(cloud)
		s.awaitTerminated(cloud)
	}
	s.requireKept()
}

func testTooLateToKeep(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	setFinalizers := func(list string) {
		patch := []byte(`{"metadata":{"finalizers":` + list + `}}`)
		must(s.admin(0).CoreV1().Namespaces().Patch(t.Context(), s.namespace("c"),
			types.MergePatchType, patch, metav1.PatchOptions{}))(t)
	}
	setFinalizers(`["example.org/wait"]`)
	s.terminate("c")
	s.awaitCode("c", 0, CodeNamespaceTerminating)
	require.Equal(t, NamespaceFate{Deleted: true, Reason: alreadyDeleting},
		s.preview(d, RemovalOptions{Keep: true}))
	setFinalizers("null")
}

// One Kubernetes cluster is registered twice. The registration that has kept a namespace is deleted
// before a leader reaches it.
func testKeptThroughAnotherRegistration(t *testing.T, s *scene) {
	t.Helper()
	for _, creator := range []string{"c", "d"} {
		s := newScene(t, s.kube[0], s.kube[0])
		_, stop := s.lead()
		s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.KeepNamespace = true })
		s.cloud("d", []int{1}, func(c *fsmpb.LogicalCloud) { c.Namespace = s.namespace("c") })
		s.instantiate(creator)
		s.awaitUp(creator)
		if creator == "d" {
			s.instantiate("c")
			s.awaitUp("c")
			s.terminate("d")
			s.awaitTerminated("d")
		}
		stop()
		s.terminate("c")
		s.act("c", fsmpb.ActOnCloud_ACTION_STOP)
		s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: s.get("c")}})
		s.delete(&fsmpb.Object{
			Kind: &fsmpb.Object_Cluster{Cluster: s.View().KubernetesCluster(provider, clusterName(0))},
		})
		d, _ := s.lead(frequentDriftChecks)
		s.awaitDriftChecks(d, "d", 2)
		require.Nil(t, s.requireNamespace().DeletionTimestamp, creator)
	}
}
