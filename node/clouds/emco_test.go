//go:build integration

package clouds

import (
	"encoding/json"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/emcotest"
	"github.com/keysteward/keysteward/node/clouds/rsync"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// emco is a scene whose cluster is reached through rsync, or reports CSRs through monitor.
type emco struct {
	*scene

	rsync   *emcotest.Rsync
	monitor *emcotest.Monitor
	etcd    string
	created int // namespaces that rsync created; their contexts stay
}

// TestCloudsThroughEMCO uses a real etcd, API server and signer. rsync and monitor are fakes.
func TestCloudsThroughEMCO(t *testing.T) {
	t.Parallel()
	kube := kubetest.Start(t, kubetest.WithSigner())
	store := kubetest.StartEtcd(t, "http")
	blind := blindKubeconfig(kube)
	testWithoutCRD(t, newScene(t, kube), blind)
	agent := emcotest.StartMonitor(t, kube.Admin)
	type tests = map[string]func(*testing.T, emco)
	var groups sync.WaitGroup // they mostly wait, so more of them run than t.Parallel would allow
	defer groups.Wait()
	run := func(mode string, group tests) {
		groups.Go(func() {
			for name, test := range group {
				t.Run(mode+"/"+name, func(t *testing.T) {
					s := emco{scene: newScene(t), monitor: agent, etcd: store}
					s.kube = []*kubetest.Cluster{kube}
					if mode == "rsync" {
						s.connectRsync("provider+k0")
						s.registerWith(kubeconfig.ParseAddress, kube.AdminKubeconfig, false)
					} else {
						s.registerWith(kubeconfig.Parse, blind, true)
					}
					test(t, s)
				})
			}
		})
	}
	for _, mode := range []string{"rsync", "monitor"} {
		run(mode, tests{
			"life":                 testLifeWithEMCO,
			"foreign entries":      testForeignEntries,
			"forged certificate":   testForgedCertificate,
			"denied":               testDeniedEntry,
			"monitor misses a CSR": testMonitorMisses,
			"renewal":              func(t *testing.T, s emco) { t.Helper(); testRenewal(t, s.scene) },
		})
	}
	run("rsync", tests{
		"outages":           testRsyncOutages,
		"failed permission": testRsyncFailedPermission,
		"failed deletion":   testRsyncFailedDeletion,
		"unknown cluster":   testRsyncUnknownCluster,
		"second approval":   testRsyncSecondApproval,
		"no interruption":   testRsyncKeepsAccess,
		"shared namespace":  testRsyncSharedNamespace,
	})
	run("rsync", tests{
		"foreign namespace": testRsyncForeignNamespace,
		"own namespace":     testRsyncOwnNamespace,
		"earlier version":   testRsyncAfterUpgrade,
		"one quota":         testRsyncOneQuota,
		"defaults":          func(t *testing.T, s emco) { t.Helper(); testDefaults(t, s.scene) },
	})
	run("rsync", tests{
		"namespace needs adoption": func(t *testing.T, s emco) { t.Helper(); testNamespaceNeedsAdoption(t, s.scene) },
		"namespace of the project": func(t *testing.T, s emco) {
			t.Helper()
			testProjectGetsItsNamespaceAgain(t, s.scene)
		},
		"namespace of others": testRsyncNamespaceOfAnotherProject,
		"marker deleted":      testRsyncMarkerIsDeleted,
	})
	run("rsync", tests{"leader dies": rsyncFaults(leaderDies)})
	run("rsync", tests{"response lost": rsyncFaults(responseLost)})
	run("rsync", tests{"leader paused": rsyncFaults(leaderPaused)})
	run("monitor", tests{"leader dies": testMonitorLeaderDies, "name taken": testMonitorNameTaken})
}

// blindKubeconfig has no right to read CSRs.
func blindKubeconfig(kube *kubetest.Cluster) string {
	rule := func(group, resources, verbs string) rbac.PolicyRule {
		return rbac.PolicyRule{
			APIGroups: []string{group},
			Resources: strings.Fields(resources),
			Verbs:     strings.Fields(verbs),
		}
	}
	return kube.UserKubeconfig(
		"blind",
		rule("", "namespaces resourcequotas limitranges", "*"), rule(rbac.GroupName, "*", "*"),
		rule("", "persistentvolumeclaims", "list"),
		rule(certificates.GroupName, "certificatesigningrequests", "create delete"),
		rule(certificates.GroupName, "certificatesigningrequests/approval signers", "update approve"),
		rule("k8splugin.io", "resourcebundlestates", "get list create delete"))
}

func (s *emco) connectRsync(knownCluster string) {
	s.rsync = emcotest.StartRsync(s.t, s.etcd, knownCluster, s.kube[0].Admin)
	config, err := json.Marshal(rsync.Config{Address: s.rsync.Address, EtcdEndpoints: []string{s.etcd}})
	require.NoError(s.t, err)
	o := &fsmpb.Object{Kind: &fsmpb.Object_Provider{
		Provider: &fsmpb.ClusterProvider{Metadata: named(provider), Rsync: &fsmpb.Rsync{}},
	}}
	_, err = s.secrets.PutProvider(s.t.Context(), &fsmpb.PutObject{Object: o, Replace: true}, config, nil, "")
	require.NoError(s.t, err)
}

func (s *scene) registerWith(parse func([]byte) (kubeconfig.Cluster, error), file string, withMonitor bool) {
	text, err := os.ReadFile(file)
	require.NoError(s.t, err)
	c, err := parse(text)
	require.NoError(s.t, err)
	k := &fsmpb.KubernetesCluster{
		Provider:  provider,
		Metadata:  named(clusterName(0)),
		Server:    c.Server,
		Authority: string(c.CA),
		Monitor:   withMonitor,
	}
	put := &fsmpb.PutObject{
		Object:  &fsmpb.Object{Kind: &fsmpb.Object_Cluster{Cluster: k}},
		Replace: s.View().KubernetesCluster(provider, clusterName(0)) != nil,
	}
	_, err = s.secrets.PutCluster(s.t.Context(), put, c.Canonical(), nil, "")
	require.NoError(s.t, err)
}

// found is the scene's inventory as an administrator sees it.
func (s *emco) found() *inventory {
	text, err := os.ReadFile(s.kube[0].AdminKubeconfig)
	require.NoError(s.t, err)
	c, err := connect(text, s.id(), &Config{})
	require.NoError(s.t, err)
	defer c.close()
	c.selector = certificate.LabelClusterID + "=" + s.id()
	found, err := c.inventory(s.t.Context(), s.id())
	require.NoError(s.t, err)
	return found
}

func (s *emco) contexts() []string {
	ids, err := s.rsync.Keys("/keysteward/" + s.id() + "/provider+k0/")
	require.NoError(s.t, err)
	return ids
}

// describe creates the cloud c in a namespace that exists already.
func (s *emco) describe() {
	_, err := s.admin(0).CoreV1().Namespaces().Create(s.t.Context(),
		&core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace("c")}},
		metav1.CreateOptions{})
	require.NoError(s.t, err)
	s.cloud("c", []int{0})
}

func (s *scene) requireNamespace() *core.Namespace {
	namespace, err := s.admin(0).CoreV1().Namespaces().Get(s.t.Context(), s.namespace("c"), metav1.GetOptions{})
	require.NoError(s.t, err)
	require.Nil(s.t, namespace.DeletionTimestamp)
	return namespace
}

func (s *emco) requireAccess(name string) *kubernetes.Clientset {
	s.t.Helper()
	s.awaitUp("c")
	user := s.logInAs(name)
	s.requireMay(user, "c", s.namespace("c"))
	return user
}

func (s *emco) requireRemoved() {
	s.t.Helper()
	s.awaitTerminated("c")
	found := s.found()
	require.Empty(s.t, found.policyObjects)
	require.Empty(s.t, found.requests)
	s.requireNamespace()
	if s.rsync != nil {
		s.eventually(func() bool { return len(s.contexts()) == s.created }, "c", "no other context should remain")
	}
}

func testLifeWithEMCO(t *testing.T, s emco) {
	t.Helper()
	leader, _ := s.lead()
	require.Empty(t, leader.Check(t.Context(), provider, clusterName(0)).Problems)
	s.describe()
	s.permit("c", "wide", "", "nodes")
	s.instantiate("c")
	first := s.requireAccess("user")
	requireUser(t, first, s.get("c").GetKey().GetCommonName())
	s.requireMayNot(first, "default")
	require.Len(t, s.found().policyObjects, 5)

	s.change(func(c *fsmpb.LogicalCloud) {
		c.Users = []string{"bob", "eve"}
		c.Labels = map[string]string{"team": "a"}
		c.ClusterRoles = []*fsmpb.ClusterRoleGrant{{Name: "view"}}
	})
	s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Permission{Permission: s.View().UserPermission(project, "c", "wide")}})
	s.update()
	require.Len(t, s.found().policyObjects, 4)
	require.Equal(t, s.rsync == nil, s.requireNamespace().Labels["team"] == "a",
		"rsync must not patch a namespace that existed")
	bob := s.requireAccess("bob")
	eve := s.requireAccess("eve")
	s.eventually(func() bool {
		_, err := bob.CoreV1().Services(s.namespace("c")).List(t.Context(), metav1.ListOptions{})
		return err == nil
	}, "c", "the role view should be bound")

	s.change(func(c *fsmpb.LogicalCloud) { c.Users = []string{"bob"} })
	s.update()
	s.awaitLockedOut(eve)
	s.requireMay(bob, "c", s.namespace("c"))
	s.requireMay(first, "c", s.namespace("c"))

	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.requireAccess("bob")
	require.Len(t, s.found().policyObjects, 4)
	s.awaitLockedOut(first)
	s.awaitLockedOut(bob)

	s.terminate("c")
	s.requireRemoved()
}
