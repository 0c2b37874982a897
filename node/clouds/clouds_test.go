//go:build integration

package clouds

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// TestCloudsAndCSRsOnKubernetes runs the controller on two real clusters, shared by concurrent
// subtests, and on one without a signer.
func TestCloudsAndCSRsOnKubernetes(t *testing.T) { //nolint:tparallel // the last subtests need the clusters exclusively
	t.Parallel()
	kube := kubetest.StartMany(t, 2, kubetest.WithSigner())
	mute := kubetest.Start(t)
	t.Run("together", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *scene){
			"lifecycle": testLifecycle, "two clouds of one user": testOneUser, "second reference": testSecondReference,
			"namespace needs adoption": testNamespaceNeedsAdoption,
			"namespace of the project": testProjectGetsItsNamespaceAgain,
			"namespace of others":      testNamespaceOfAnotherProject,
			"old namespace, left":      testOldNamespaceIsNotedWhenLeft,
			"old namespace, in use":    testOldNamespaceIsNotedWhileUsed,
			"old namespace, reused":    testOldNamespaceIsDisownedWhenLeft,
			"old namespace, denied":    testOldNamespaceIsLeftDespitePolicy,
			"old namespace of others":  testOldNamespaceIsDisowned,
			"namespace appears first":  testNamespaceAppearsBeforeItsCreation,
			"namespace that was there": testForeignNamespace,
			"shared namespace":         testSharedNamespace, "rotate key": testRotateKey,
			"permissions withdrawn although one fails":           testPermissionsWithdrawnDespiteErrors,
			"permissions withdrawn although the namespace fails": testPermissionsWithdrawnWithoutNamespace,
			"permissions withdrawn although their change fails":  testPermissionWithdrawnIfChangeFails,
			"foreign request": testForeignRequest, "forbidden": testForbidden, "other authority": testOtherAuthority,
			"namespace missing": testNamespaceMissing, "stuck": testStuck,
			"drift check": testDriftCheck, "drift": testDrift,
			"newer state": testNewerState, "renewal": testRenewal, "many": testMany, "sealed": testSealed,
			"cluster registered twice": testClusterRegisteredTwice,
			"another cluster":          testOtherCluster, "label taken": testLabelTaken,
			"two Keystewards": testTwoKeystewards,
			"team":            testTeam, "member without a leader": testMemberOutlivesTheLeader,
			"suspension": testSuspension, "suspension without a sweep": testSuspensionByDriftCheck,
			"leavers without a webhook": testLeaversWhileBindingsFail,
			"leader dies over a leaver": testLeaderDiesOverALeaver,
			"bindings hang":             testBindingsHang, "surplus that can log in": testSurplusThatCanLogIn,
			"bindings first": testBindingsBeforeAccounts, "another role": testOtherRole,
			"algorithms":    testAlgorithms,
			"several users": testSeveralUsers, "groups and roles": testGroupsAndRoles,
			"expiration": testExpirationChanges, "cluster taken out": testClusterTakenOut,
			"reference renamed":        testReferenceRenamed,
			"withdrawal does not wait": testWithdrawalDoesNotWait, "label drift": testLabelDrift,
			"labels from EMCO": testLabelsFromEMCO, "label of two parties": testLabelOfTwoParties,
			"defaults": testDefaults, "cluster behind rsync": testOtherClusterBehindRsync,
			"check": testCheck, "remarks": testRemarks, "catalog": testCatalog,
			"certificate rejected": testCertificateRejected,
			"traced":               testTraced, "result is logged": testResultIsLogged,
			"leader dies": testLeaderDies, "response lost": testAnswerLost,
			"leader paused": testLeaderPaused, "kubeconfig": testKubeconfigWorks, "judge": testJudge,
			"policy on namespaces": testPolicyOnNamespaces,
			"policy comes later":   testPolicyComesLater, "policy on bindings": testPolicyOnBindings,
			"gateway": testGateway, "user endpoint": testUserEndpoint,
			"clouds moved": testCloudsMoved, "only people": testOnlyPeopleLogIn,
			"endpoint with another CA": testEndpointWithAnotherCA, "login without verdict": testLoginWithoutVerdict,
			"namespace kept": testNamespaceKept, "kept without its cloud": testKeptWithoutItsCloud,
			"kept and shared":                     testKeptAndShared,
			"default level":                       testDefaultLevel,
			"default level in a shared namespace": testDefaultLevelInASharedNamespace,
			"too late to keep":                    testTooLateToKeep,
			"kept through another registration":   testKeptThroughAnotherRegistration,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, newScene(t, kube...))
			})
		}
		for name, test := range map[string]func(*testing.T, *scene){
			"request deleted":    testRequestDeleted,
			"deleted meanwhile":  testDeletedMeanwhile,
			"denied":             testDenied,
			"failed":             testFailed,
			"silent signer":      testSilentSigner,
			"other kubeconfig":   testOtherKubeconfig,
			"wrong certificates": testWrongCertificates,
			"tokens":             testTokens,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, newScene(t, mute))
			})
		}
	})
	//nolint:paralleltest // it stops a cluster
	t.Run("unreachable", func(t *testing.T) { testUnreachableCluster(t, newScene(t, kube...)) })
	//nolint:paralleltest // it empties a cluster
	t.Run("rebuilt", func(t *testing.T) { testRebuiltInPlace(t, newScene(t, mute)) })
}

func testLifecycle(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0, 1}, func(c *fsmpb.LogicalCloud) { c.Labels = map[string]string{"team": "a"} })
	s.permit("c", "everywhere", "", "nodes")
	s.instantiate("c")
	s.awaitUp("c")
	cloud := s.get("c")
	for k := range 2 {
		row := s.row("c", k)
		require.Equal(t, fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED, row.GetState())
		require.Equal(t, cloud.GetPlan().GetRevision(), row.GetApplied())
		user := s.user("c", k)
		requireUser(t, user, cloud.GetKey().GetCommonName())
		s.requireMay(user, "c", cloud.GetNamespace())
		s.requireMayNot(user, "default")
		_, err := user.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err)
		namespace, err := s.admin(k).CoreV1().Namespaces().Get(t.Context(), cloud.GetNamespace(), metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, "a", namespace.Labels["team"])
		quotas, err := s.admin(k).CoreV1().ResourceQuotas(cloud.GetNamespace()).List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err)
		require.Len(t, quotas.Items, 1)
		require.Equal(t, int64(10), quotas.Items[0].Spec.Hard.Pods().Value())
		// namespace, quota, CSR, two roles, two bindings
		require.Len(t, s.holdings(k), 7, "%v", s.holdings(k))
	}
	require.NotEqual(t, s.row("c", 0).GetRequestName(), s.row("c", 1).GetRequestName())
	old := must(s.secrets.CloudKey(t.Context(), cloud))(t)
	pem := s.row("c", 0).GetPem()
	s.terminate("c")
	s.awaitTerminated("c")
	for k := range 2 {
		require.Empty(t, s.holdings(k))
		_, err := s.admin(k).CoreV1().Namespaces().Get(t.Context(), cloud.GetNamespace(), metav1.GetOptions{})
		require.Error(t, err, "it is deleted, not only terminating")
	}

	s.instantiate("c")
	s.awaitUp("c")
	again := s.get("c")
	require.NotEqual(t, cloud.GetKey().GetCommonName(), again.GetKey().GetCommonName())
	require.Greater(t, again.GetGeneration(), cloud.GetGeneration())
	s.requireMay(s.user("c", 0), "c", cloud.GetNamespace())
	s.requireMayNot(s.userWith(0, pem, old), cloud.GetNamespace())
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

func testOneUser(t *testing.T, s *scene) {
	t.Helper()
	s.cloud("a", []int{0})
	s.cloud("b", []int{0})
	s.instantiate("a", "b")
	s.lead()
	s.awaitUp("a", "b")
	a := s.user("a", 0)
	b := s.user("b", 0)
	s.requireMay(a, "a", s.namespace("a"))
	s.requireMay(b, "b", s.namespace("b"))
	s.requireMayNot(a, s.namespace("b"))
	s.requireMayNot(b, s.namespace("a"))
}

func testSecondReference(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	before := s.row("c", 0)
	s.refer("c", 1)
	s.permit("c", "more", s.namespace("c"), "services")
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.awaitUp("c")
	after := s.row("c", 0)
	require.Equal(t, before.GetPem(), after.GetPem())
	require.Equal(t, before.GetRequestUid(), after.GetRequestUid())
	require.Equal(t, before.GetRound(), after.GetRound())
	require.Greater(t, after.GetApplied(), before.GetApplied())
	requireUser(t, s.user("c", 1), s.get("c").GetKey().GetCommonName())
	require.Len(t, s.holdings(0), 7)
	require.Len(t, s.holdings(1), 7)

	s.removePermission("c", "more")
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.awaitUp("c")
	require.Len(t, s.holdings(0), 5, "removed permissions are deleted when the update has ended")
}

// A namespace that we did not create gets our labels, and loses them at the end.
func testForeignNamespace(t *testing.T, s *scene) {
	t.Helper()
	name := s.namespace("old")
	spaces := s.admin(0).CoreV1().Namespaces()
	_, err := spaces.Create(t.Context(), &core.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: name, Labels: map[string]string{"theirs": "yes", "app.kubernetes.io/managed-by": "helm"},
	}}, metav1.CreateOptions{})
	require.NoError(t, err)
	s.lead()
	s.cloud("old", []int{0}, func(c *fsmpb.LogicalCloud) { c.Labels = map[string]string{"ours": "yes"} })
	s.instantiate("old")
	s.awaitUp("old")
	found, err := spaces.Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, "yes", found.Labels["theirs"])
	require.Equal(t, "yes", found.Labels["ours"])
	require.Equal(t, "helm", found.Labels["app.kubernetes.io/managed-by"])
	s.terminate("old")
	s.awaitTerminated("old")
	found, err = spaces.Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Nil(t, found.DeletionTimestamp)
	require.Equal(t,
		map[string]string{"theirs": "yes", "app.kubernetes.io/managed-by": "helm", "kubernetes.io/metadata.name": name},
		found.Labels)
	require.Empty(t, s.holdings(0))
}

// Two clouds share a namespace that the first one created.
func testSharedNamespace(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	space := s.namespace("shared")
	for _, name := range []string{"a", "b"} {
		s.cloud(name, []int{0}, func(c *fsmpb.LogicalCloud) {
			c.Namespace = space
			c.Labels = map[string]string{name: "yes"}
		})
	}
	s.instantiate("a", "b")
	s.awaitUp("a", "b")
	labels := func() map[string]string {
		found, err := s.admin(0).CoreV1().Namespaces().Get(t.Context(), space, metav1.GetOptions{})
		require.NoError(t, err)
		require.Nil(t, found.DeletionTimestamp)
		return found.Labels
	}
	require.Subset(t, labels(), map[string]string{"a": "yes", "b": "yes"})
	s.terminate("a")
	s.awaitTerminated("a")
	require.NotContains(t, labels(), "a")
	require.Contains(t, labels(), "b")
	s.requireMay(s.user("b", 0), "b", space)
	s.terminate("b")
	s.awaitTerminated("b")
	s.requireNothing(0)
}

func testRotateKey(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0, 1})
	s.instantiate("c")
	s.awaitUp("c")
	old := s.user("c", 0)
	s.requireMay(old, "c", s.namespace("c"))
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.awaitUp("c")
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))
	s.eventually(func() bool { return !mayList(t.Context(), old, s.namespace("c")) }, "c",
		"the old certificate should have no permissions")
	require.Len(t, slices.DeleteFunc(s.holdings(0), func(name string) bool { return name[:7] == "request" }), 4)
}

// withoutDriftChecks disables drift checks, which would withdraw permissions minutes later.
func withoutDriftChecks(c *Config) { c.DriftCheckEvery = time.Hour }

func testPermissionsWithdrawnDespiteErrors(t *testing.T, s *scene) {
	t.Helper()
	s.lead(withoutDriftChecks)
	s.cloud("c", []int{0})
	s.permit("c", "services", s.namespace("c"), "services")
	s.instantiate("c")
	s.awaitUp("c")
	leaked := s.user("c", 0)
	s.requireMay(leaked, "c", s.namespace("c"))
	listsServices := func() bool {
		_, err := leaked.CoreV1().Services(s.namespace("c")).List(t.Context(), metav1.ListOptions{})
		return err == nil
	}
	s.eventually(listsServices, "c", "its user should list services")

	s.permit("c", "else", s.namespace("elsewhere"), "pods")
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.awaitCode("c", 0, CodeNamespaceMissing)
	s.removePermission("c", "services")
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.eventually(func() bool { return !listsServices() }, "c", "the permission that was deleted should be withdrawn")
	s.requireMay(leaked, "c", s.namespace("c"))

	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.eventually(func() bool { return !mayList(t.Context(), leaked, s.namespace("c")) }, "c",
		"the old certificate should have no permissions")
	require.Contains(t, s.awaitCode("c", 0, CodeNamespaceMissing), s.namespace("elsewhere"))
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))
}

func testPermissionsWithdrawnWithoutNamespace(t *testing.T, s *scene) {
	t.Helper()
	s.lead(withoutDriftChecks)
	s.cloud("c", []int{0})
	s.permit("c", "services", s.namespace("c"), "services")
	s.instantiate("c")
	s.awaitUp("c")
	leaked := s.user("c", 0)
	s.requireMay(leaked, "c", s.namespace("c"))

	spaces := s.admin(0).CoreV1().Namespaces()
	taken := []byte(`{"metadata":{"labels":{"` + certificate.LabelClusterID + `":"another"}}}`)
	_, err := spaces.Patch(t.Context(), s.namespace("c"), types.MergePatchType, taken, metav1.PatchOptions{})
	require.NoError(t, err)
	s.permit("c", "pods", s.namespace("c"), "configmaps") // the same object with other permissions
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.eventually(func() bool { return !mayList(t.Context(), leaked, s.namespace("c")) }, "c",
		"the changed permission should be withdrawn")
	s.awaitCode("c", 0, CodeLabelTaken)
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.eventually(func() bool {
		_, err := leaked.CoreV1().Services(s.namespace("c")).List(t.Context(), metav1.ListOptions{})
		return apierrors.IsForbidden(err)
	}, "c", "the old certificate should have no permissions")
}

func testPermissionWithdrawnIfChangeFails(t *testing.T, s *scene) {
	t.Helper()
	s.lead(withoutDriftChecks)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	user := s.user("c", 0)
	s.requireMay(user, "c", s.namespace("c"))
	s.permit("c", "pods", s.namespace("c")) // Kubernetes rejects roles without resources
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.eventually(func() bool { return !mayList(t.Context(), user, s.namespace("c")) }, "c",
		"the former permission should be withdrawn")
	s.awaitCode("c", 0, CodeApplyFailed)
	s.permit("c", "pods", s.namespace("c"), "pods")
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.awaitUp("c")
	s.requireMay(user, "c", s.namespace("c"))
}

func (s *scene) removePermission(cloud, name string) {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(&fsmpb.DeleteObject{Object: &fsmpb.Object{
		Kind: &fsmpb.Object_Permission{Permission: s.View().UserPermission(project, cloud, name)},
	}}))
}

func testAlgorithms(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	for _, algorithm := range []string{"Ed25519", "RSA-4096"} {
		s.cloud(algorithm, []int{0}, func(c *fsmpb.LogicalCloud) {
			c.Namespace = s.namespace("algorithms")
			c.Algorithm = algorithm
		})
		s.instantiate(algorithm)
	}
	s.awaitUp("Ed25519", "RSA-4096")
	for _, algorithm := range []string{"Ed25519", "RSA-4096"} {
		requireUser(t, s.user(algorithm, 0), s.get(algorithm).GetKey().GetCommonName())
	}
}

func testMany(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	var names []string
	for i := range 12 {
		names = append(names, clusterName(i))
		s.cloud(names[i], []int{0, 1})
	}
	s.instantiate(names...)
	s.awaitUp(names...)
	require.Len(t, s.requests(0), len(names))
	for _, name := range names {
		s.terminate(name)
	}
	for _, name := range names {
		s.awaitTerminated(name)
	}
	s.requireNothing(0)
	s.requireNothing(1)
}
