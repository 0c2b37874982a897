//go:build integration

package clouds

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

func TestVolumeClaimsKeepANamespace(t *testing.T) {
	t.Parallel()
	kube := kubetest.StartMany(t, 2, kubetest.WithSigner())
	for name, test := range map[string]func(*testing.T, *scene){
		"terminated":             testClaimsOutliveATermination,
		"cluster left":           testClaimsOutliveAReference,
		"cloud deleted early":    testClaimsOutliveTheirCloud,
		"claims cannot be read":  testClaimsCannotBeListed,
		"the cloud orders it":    testCloudDeletesItsClaims,
		"the order is withdrawn": testDeletionIsWithdrawn,
		"users bound themselves": testUsersAreUnbound,
		"unbinding is refused":   testUnbindingIsRefused,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newScene(t, kube...))
		})
	}
}

// createClaim creates the claim "database" in the first cluster's namespace of the cloud c.
func (s *scene) createClaim() {
	s.t.Helper()
	claim := &core.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "database"}}
	claim.Spec.AccessModes = []core.PersistentVolumeAccessMode{core.ReadWriteOnce}
	claim.Spec.Resources.Requests = core.ResourceList{core.ResourceStorage: resource.MustParse("1Gi")}
	claims := s.admin(0).CoreV1().PersistentVolumeClaims(s.namespace("c"))
	claim, err := claims.Create(s.t.Context(), claim, metav1.CreateOptions{})
	require.NoError(s.t, err)
	// The test cluster lacks the controller that removes the finalizer of an unused claim.
	claim.Finalizers = nil
	_, err = claims.Update(s.t.Context(), claim, metav1.UpdateOptions{})
	require.NoError(s.t, err)
}

func (s *scene) upWithClaim(clusters []int, changes ...func(*fsmpb.LogicalCloud)) {
	s.t.Helper()
	s.cloud("c", clusters, changes...)
	s.instantiate("c")
	s.awaitUp("c")
	s.createClaim()
}

func (s *scene) preview(d *Controller, o RemovalOptions) NamespaceFate {
	return d.NamespaceFate(s.t.Context(), s.View(), s.row("c", 0), o)
}

func (s *scene) terminateDeleting() {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(&fsmpb.ActOnCloud{
		Project: project, Cloud: "c", Action: fsmpb.ActOnCloud_ACTION_TERMINATE, DeleteNamespace: true,
	}))
}

func (s *scene) requireNamespaceDeleted(k int) {
	s.t.Helper()
	_, err := s.admin(k).CoreV1().Namespaces().Get(s.t.Context(), s.namespace("c"), metav1.GetOptions{})
	require.True(s.t, apierrors.IsNotFound(err), "%v", err)
}

func testClaimsOutliveATermination(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(frequentDriftChecks)
	s.upWithClaim([]int{0, 1}, withLabels(map[string]string{enforce: "baseline"}))
	const reason = "it has volume claims (database)" + howToDelete
	require.Equal(t, NamespaceFate{Reason: reason}, s.preview(d, RemovalOptions{}))
	user := s.user("c", 0)
	s.requireMay(user, "c", s.namespace("c"))
	s.terminate("c")
	s.awaitTerminated("c")
	s.awaitLockedOut(user)
	s.requireKept()
	require.Contains(t, s.remarks(), reason)
	require.Equal(t, "baseline", s.requireNamespace().Labels[enforce])
	s.requireNamespaceDeleted(1)

	s.instantiate("c")
	s.awaitUp("c")
	require.Equal(t, NamespaceFate{Deleted: true, VolumeClaims: []string{"database"}},
		s.preview(d, RemovalOptions{Delete: true}), "a later cloud finds the claim")
	s.terminateDeleting()
	s.awaitTerminated("c")
	s.requireNamespaceDeleted(0)
}

func testClaimsOutliveAReference(t *testing.T, s *scene) {
	t.Helper()
	s.lead(frequentDriftChecks)
	s.upWithClaim([]int{0, 1})
	s.deleteReference(0)
	s.update()
	s.eventually(func() bool { return s.row("c", 0).GetRemoved() }, "c", "the cloud should leave the cluster")
	s.requireKept()
}

// The order to delete ends with its cloud, and only the drift check cleans up.
func testClaimsOutliveTheirCloud(t *testing.T, s *scene) {
	t.Helper()
	_, stop := s.lead()
	s.upWithClaim([]int{0})
	stop()
	s.terminateDeleting()
	s.act("c", fsmpb.ActOnCloud_ACTION_STOP)
	s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: s.get("c")}})
	s.lead(frequentDriftChecks)
	s.requireKept()
	require.NotContains(t, s.requireNamespace().Labels, certificate.LabelClusterID)
}

func testClaimsCannotBeListed(t *testing.T, s *scene) {
	t.Helper()
	s.register("k0", s.kube[0].UserKubeconfig(s.id()+"-limited", slices.Concat(requesting, approving)...), true)
	d, _ := s.lead()
	require.Contains(t, strings.Join(d.Check(t.Context(), provider, "k0").Notes, "\n"),
		"need list on persistentvolumeclaims")
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	s.terminate("c")
	s.awaitTerminated("c")
	s.requireKept()
	require.Contains(t, s.remarks(), "its volume claims cannot be listed")
}

func withDeletion(c *fsmpb.LogicalCloud) { c.DeleteNamespace = true }

func testCloudDeletesItsClaims(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.upWithClaim([]int{0}, withDeletion)
	s.terminate("c")
	s.awaitTerminated("c")
	s.requireNamespaceDeleted(0)
}

func testDeletionIsWithdrawn(t *testing.T, s *scene) {
	t.Helper()
	_, stop := s.lead()
	s.upWithClaim([]int{0}, withDeletion)
	stop()
	s.terminateDeleting()
	s.terminateKeeping("c")
	s.lead()
	s.awaitTerminated("c")
	s.requireKept()
}
