//go:build integration

package clouds

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

func testRsyncForeignNamespace(t *testing.T, s emco) {
	t.Helper()
	before := s.applyNamespace("kubectl", map[string]string{enforce: "restricted"})
	s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.requireAccess("user")
	require.Empty(t, s.remarks())
	s.relabel(map[string]string{"team": "a"})
	require.Regexp(t, `^labels are not set.*: team=a$`, s.remarks())
	s.terminate("c")
	s.requireRemoved()
	require.Equal(t, before, s.requireNamespace())
}

func testRsyncOwnNamespace(t *testing.T, s emco) {
	t.Helper()
	s.created = 1
	_, stop := s.lead()
	s.cloud("c", []int{0}, withLabels(map[string]string{enforce: "baseline", "old": "x"}), withContact)
	s.instantiate("c")
	s.awaitUp("c")
	require.Equal(t, "x", s.requireNamespace().Labels["old"])
	require.Equal(t, contact, s.requireNamespace().Annotations["contact"])
	require.Empty(t, s.remarks())
	s.change(func(c *fsmpb.LogicalCloud) { c.Annotations = map[string]string{"other": "y"} })
	s.update()
	require.NotContains(t, s.requireNamespace().Annotations, "contact")
	require.Equal(t, "y", s.requireNamespace().Annotations["other"])
	s.change(func(c *fsmpb.LogicalCloud) { c.Annotations = nil })
	stop()
	for _, id := range s.contexts() { // late calls
		require.NoError(t, s.rsync.Queue(id, true))
	}
	s.lead()
	require.NotContains(t, s.relabel(map[string]string{enforce: "baseline"}), "old")

	s.terminate("c")
	s.requireRemoved()
	require.Contains(t, s.remarks(), "was kept")
	s.change(withLabels(map[string]string{enforce: "restricted"}))
	s.instantiate("c")
	s.awaitUp("c")
	require.Equal(t, "restricted", s.requireNamespace().Labels[enforce])
	require.Empty(t, s.remarks())

	namespaces := s.admin(0).CoreV1().Namespaces()
	require.NoError(t, namespaces.Delete(t.Context(), s.namespace("c"), metav1.DeleteOptions{}))
	s.eventually(func() bool {
		_, err := namespaces.Get(t.Context(), s.namespace("c"), metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}, "c", "the namespace should be deleted")
	theirs := s.applyNamespace("kubectl", map[string]string{"env": "prod"})
	require.Equal(t, theirs.Labels, s.relabel(map[string]string{enforce: "baseline"}))
	require.Regexp(t, `^labels are not set.*enforce=baseline$`, s.remarks())
}

// Earlier versions applied the namespace like any other object.
func testRsyncAfterUpgrade(t *testing.T, s emco) {
	t.Helper()
	labels := map[string]string{"team": "a"}
	s.cloud("c", []int{0}, withLabels(labels))
	s.instantiate("c")
	client := must(rsync.Dial(t.Context(), &rsync.Config{Address: s.rsync.Address, EtcdEndpoints: []string{s.etcd}}))(t)
	defer client.Close()
	cluster := must(client.Claim(t.Context(), s.id(), provider, clusterName(0), func() error { return nil }))(t)
	cluster.Pause = s.cfg.backoffAfter
	slot := "namespace " + s.namespace("c")
	old := &rsync.Context{Record: rsync.Record{
		ID:      rsync.ID(s.id(), "provider/k0", slot, []any(nil)),
		Slot:    slot,
		Version: rsync.ID(labels, s.row("c", 0).GetWanted()),
	}}
	old.Add(namespaceConfiguration(kubeclient.ApplyMeta{Name: s.namespace("c"), Labels: labels}))
	s.eventually(func() bool { return must(cluster.Install(t.Context(), old))(t).Done }, "c",
		"rsync should apply the namespace")
	patch := must(json.Marshal(core.Namespace{ObjectMeta: metav1.ObjectMeta{
		Labels: map[string]string{enforce: "restricted"},
		Annotations: map[string]string{
			core.LastAppliedConfigAnnotation: `{"metadata":{"labels":{"` + enforce + `":"restricted"}}}`,
		},
	}}))(t)
	namespaces := s.admin(0).CoreV1().Namespaces()
	restored := must(namespaces.Patch(t.Context(), s.namespace("c"), types.MergePatchType, patch,
		metav1.PatchOptions{}))(t)

	s.lead()
	s.requireAccess("user")
	require.Contains(t, s.contexts(), old.ID)
	require.Empty(t, s.remarks())
	s.relabel(map[string]string{"tier": "1"})
	require.Regexp(t, `^labels are not set.*: tier=1\nlabels are not removed.*: team=a$`, s.remarks())
	s.terminate("c")
	s.requireRemoved()
	require.Equal(t, restored, s.requireNamespace())
}

func testRsyncOneQuota(t *testing.T, s emco) {
	t.Helper()
	quotas := s.admin(0).CoreV1().ResourceQuotas(s.namespace("c"))
	var uid types.UID
	requireOne := func(pods string) {
		s.awaitUp("c")
		s.eventually(func() bool { // admission reads the status
			list := must(quotas.List(t.Context(), metav1.ListOptions{}))(t).Items
			require.Len(t, list, 1)
			if uid == "" {
				uid = list[0].UID
			}
			require.Equal(t, uid, list[0].UID, "the namespace is never without its quota")
			return list[0].Status.Hard.Pods().String() == pods && len(list[0].Status.Used) == 2
		}, "c", "the quota should allow %s pods", pods)
	}
	limit := func(name, pods string) {
		s.put(s.View().ClusterQuota(project, "c", name) != nil, &fsmpb.Object{
			Kind: &fsmpb.Object_Quota{Quota: &fsmpb.ClusterQuota{
				Project:  project,
				Cloud:    "c",
				Metadata: named(name),
				Hard:     map[string]string{"resourcequotas": "1", "pods": pods},
			}},
		})
	}
	_, stop := s.lead()
	s.describe()
	limit("quota", "1")
	s.instantiate("c")
	requireOne("1")
	limit("quota", "2")
	s.update()
	requireOne("2")
	require.Contains(t, s.remarks(), "patched")

	stop()
	s.lead()
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	requireOne("2")
	s.delete(&fsmpb.Object{Kind: &fsmpb.Object_Quota{Quota: s.View().ClusterQuota(project, "c", "quota")}})
	limit("renamed", "3")
	s.update()
	requireOne("3")
	s.terminate("c")
	s.requireRemoved()
}
