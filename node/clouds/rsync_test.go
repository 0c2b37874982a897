//go:build integration

package clouds

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/monitor"
)

func (s *emco) up() *kubernetes.Clientset {
	s.t.Helper()
	s.describe()
	s.instantiate("c")
	return s.requireAccess("user")
}

func testRsyncOutages(t *testing.T, s emco) {
	t.Helper()
	s.rsync.Down.Store(true)
	leader, _ := s.lead()
	s.describe()
	s.instantiate("c")
	require.Contains(t, s.awaitCode("c", 0, CodeRsync), s.rsync.Address)
	require.Len(t, leader.Check(t.Context(), provider, clusterName(0)).Problems, 1)
	require.Nil(t, leader.Catalog(t.Context(), provider, clusterName(0), true))
	s.rsync.Down.Store(false)
	s.requireAccess("user")

	s.rsync.Away.Store(true)
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.awaitCode("c", 0, CodeUnreachable)
	s.terminate("c")
	s.awaitCode("c", 0, CodeUnreachable)
	s.rsync.Away.Store(false)
	s.requireRemoved()
}

func testRsyncUnknownCluster(t *testing.T, s emco) {
	t.Helper()
	s.lead()
	s.connectRsync("provider+another")
	s.describe()
	s.instantiate("c")
	require.Contains(t, s.awaitCode("c", 0, CodeApplyFailed), "provider+k0")
	s.terminate("c")
	s.requireRemoved()
	s.instantiate("c")
	s.connectRsync("provider+k0")
	s.requireAccess("user")
}

func testRsyncFailedPermission(t *testing.T, s emco) {
	t.Helper()
	s.lead()
	old := s.up()
	s.permit("c", "elsewhere", "missing", "pods")
	s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	require.Contains(t, s.awaitCode("c", 0, CodeApplyFailed), "Role missing/")
	s.awaitLockedOut(old)
	s.eventually(func() bool { return s.row("c", 0).GetPem() != "" }, "c", "it should get a certificate")
	s.requireMay(s.logInAs("user"), "c", s.namespace("c"))
	s.terminate("c")
	s.requireRemoved()
}

func testRsyncFailedDeletion(t *testing.T, s emco) {
	t.Helper()
	s.lead()
	user := s.up()
	require.NoError(t,
		s.admin(0).RbacV1().RoleBindings(s.namespace("c")).DeleteCollection(t.Context(), metav1.DeleteOptions{},
			metav1.ListOptions{}))
	s.awaitLockedOut(user)
	s.update()
	s.requireMay(user, "c", s.namespace("c"))
	require.Len(t, s.found().policyObjects, 3)

	s.rsync.NoDelete.Store(true)
	s.terminate("c")
	require.Contains(t, s.awaitCode("c", 0, CodeApplyFailed), "cannot delete")
	s.awaitLockedOut(user)
	require.Equal(t, fsmpb.CloudState_CLOUD_STATE_TERMINATING, s.get("c").GetState())
	s.rsync.NoDelete.Store(false)
	s.requireRemoved()
}

// A restarted rsync installs its contexts again.
func testRsyncSecondApproval(t *testing.T, s emco) {
	t.Helper()
	s.monitor.SetEdit(s.id(), func(entry) []entry { return nil })
	s.lead(func(c *Config) { c.SilentAfter = time.Hour })
	s.describe()
	s.instantiate("c")
	csr := s.awaitSigned()
	for _, id := range s.contexts() {
		require.NoError(t, s.rsync.Queue(id, true))
	}
	s.awaitCode("c", 0, CodeApplyFailed)
	s.monitor.SetEdit(s.id(), nil)
	s.monitor.Report(t.Context(), csr.Labels[monitor.Label])
	s.requireAccess("user")
	require.Equal(t, csr.Name, s.row("c", 0).GetRequestName())
}

func testRsyncKeepsAccess(t *testing.T, s emco) {
	t.Helper()
	s.lead()
	s.up()
	from := metav1.ListOptions{}
	for _, events := range []watch.Interface{
		must(s.admin(0).RbacV1().RoleBindings(s.namespace("c")).Watch(t.Context(), from))(t),
		must(s.admin(0).CoreV1().ResourceQuotas(s.namespace("c")).Watch(t.Context(), from))(t),
	} {
		s.update()
		added := 0
		for event := range events.ResultChan() {
			if event.Type == watch.Deleted {
				break
			}
			if event.Type == watch.Added {
				added++
			}
		}
		events.Stop()
		require.Equal(t, 2, added, "the new object exists before the old one is deleted")
	}
}

// Two clouds use a new namespace, and the cluster is also registered directly.
func testRsyncSharedNamespace(t *testing.T, s emco) {
	t.Helper()
	s.put(false, &fsmpb.Object{
		Kind: &fsmpb.Object_Provider{Provider: &fsmpb.ClusterProvider{Metadata: named("direct")}},
	})
	twin := &fsmpb.Object{Kind: &fsmpb.Object_Cluster{
		Cluster: &fsmpb.KubernetesCluster{Provider: "direct", Metadata: named("twin")},
	}}
	must(s.secrets.PutCluster(t.Context(), &fsmpb.PutObject{Object: twin},
		must(os.ReadFile(s.kube[0].AdminKubeconfig))(t), nil, ""))(t)
	leader, _ := s.lead()
	s.created = 1
	for _, name := range []string{"c", "d"} {
		s.cloud(name, []int{0}, func(c *fsmpb.LogicalCloud) {
			c.Namespace = s.namespace("c")
			c.Labels = map[string]string{name: "yes"}
		})
	}
	s.instantiate("c", "d")
	s.awaitUp("c", "d")
	require.Subset(t, s.requireNamespace().Labels, map[string]string{"c": "yes", "d": "yes"})
	s.terminate("d")
	s.awaitTerminated("d")
	direct := must(leader.worker(t.Context(), clusterKey{"direct", "twin"}))(t)
	require.NoError(t, direct.checkDrift(t.Context(), must(direct.awaitConnection(t.Context()))(t)))
	require.Len(t, s.found().policyObjects, 3)
	s.requireAccess("user")
	s.terminate("c")
	s.requireRemoved()
}
