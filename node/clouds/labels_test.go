//go:build integration

package clouds

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/clouds/rsync"
)

const enforce = "pod-security.kubernetes.io/enforce"

// applyNamespace creates the namespace of the cloud c as a client-side apply does.
func (s *scene) applyNamespace(manager string, labels map[string]string) *core.Namespace {
	n := &core.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name:        s.namespace("c"),
		Labels:      labels,
		Annotations: map[string]string{"owner": "ops"},
	}}
	text, err := json.Marshal(n)
	require.NoError(s.t, err)
	n.Annotations[core.LastAppliedConfigAnnotation] = string(text)
	n, err = s.admin(0).CoreV1().Namespaces().Create(s.t.Context(), n, metav1.CreateOptions{FieldManager: manager})
	require.NoError(s.t, err)
	return n
}

func withLabels(labels map[string]string) func(*fsmpb.LogicalCloud) {
	return func(c *fsmpb.LogicalCloud) { c.Labels = labels }
}

// relabel updates the cloud c, and returns the labels of its namespace.
func (s *scene) relabel(labels map[string]string) map[string]string {
	s.change(withLabels(labels))
	s.update()
	return s.requireNamespace().Labels
}

func (s *scene) remarks() string { return strings.Join(s.row("c", 0).GetRemarks(), "\n") }

func testLabelsFromEMCO(t *testing.T, s *scene) {
	t.Helper()
	s.applyNamespace("rsync", map[string]string{
		enforce:       "baseline",
		"team":        "a",
		"old":         "x",
		"unknown":     "y",
		monitor.Label: "1",
	})
	s.lead()
	s.cloud("c", []int{0}, withLabels(map[string]string{enforce: "baseline", "team": "b", "old": "x"}))
	s.instantiate("c")
	s.awaitUp("c")
	require.Equal(t, "b", s.requireNamespace().Labels["team"])
	require.Regexp(t, `^labels stay.*: unknown=y$`, s.remarks())

	labels := s.relabel(map[string]string{enforce: "restricted"})
	require.Subset(t, labels, map[string]string{enforce: "restricted", "unknown": "y"})
	require.NotContains(t, labels, "old")
	require.NotContains(t, labels, "team")
	s.terminate("c")
	s.awaitTerminated("c")
	require.Equal(t, "restricted", s.requireNamespace().Labels[enforce], "a termination must not end pod security")
}

func testLabelOfTwoParties(t *testing.T, s *scene) {
	t.Helper()
	s.applyNamespace("kubectl", map[string]string{"env": "prod", "theirs": "x"})
	s.lead(frequentDriftChecks)
	s.cloud("c", []int{0}, withLabels(map[string]string{"env": "prod"}))
	s.instantiate("c")
	s.awaitUp("c")
	require.Empty(t, s.remarks())
	require.Equal(t, "prod", s.relabel(nil)["env"])
	require.Regexp(t, `^labels stay.*: env=prod$`, s.remarks())
	patch := []byte(`{"metadata":{"labels":{"env":null}}}`)
	must(s.admin(0).CoreV1().Namespaces().Patch(t.Context(), s.namespace("c"), types.MergePatchType,
		patch, metav1.PatchOptions{}))(t)
	s.eventually(func() bool { return s.remarks() == "" }, "c", "the remark should end")

	s.relabel(map[string]string{"tier": "1"})
	s.cloud("d", []int{0}, withLabels(map[string]string{"tier": "2"}), func(c *fsmpb.LogicalCloud) {
		c.Namespace = s.namespace("c")
	})
	s.instantiate("d")
	s.eventually(func() bool { return strings.HasSuffix(s.remarks(), "other values: tier=1") }, "c",
		"its label is overruled")
}

func testDefaults(t *testing.T, s *scene) {
	t.Helper()
	s.lead(frequentDriftChecks)
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) {
		c.DefaultRequests = map[string]string{"cpu": "0.1"}
		c.DefaultLimits = map[string]string{"cpu": "500m", "memory": "64Mi"}
	})
	s.instantiate("c")
	s.awaitUp("c")
	limits := s.admin(0).CoreV1().LimitRanges(s.namespace("c"))
	found := must(limits.List(t.Context(), metav1.ListOptions{}))(t).Items
	require.Len(t, found, 1)
	planned := must(limitObjects(ownerOf(s.View(), s.row("c", 0)), s.get("c")))(t)[0]
	maps.Copy(found[0].Labels, planned.owner.Labels())
	require.True(t, planned.matches(&found[0]), "it would be applied again and again: %v", found[0].Spec)
	require.Equal(t, "100m", found[0].Spec.Limits[0].DefaultRequest.Cpu().String())

	s.change(func(c *fsmpb.LogicalCloud) {
		c.DefaultRequests = nil
		c.DefaultLimits = map[string]string{"cpu": "1"}
	})
	s.update()
	found = must(limits.List(t.Context(), metav1.ListOptions{}))(t).Items
	require.Len(t, found, 1)
	require.Equal(t, "1", found[0].Spec.Limits[0].DefaultRequest.Cpu().String())
	require.Len(t, found[0].Spec.Limits[0].Default, 1)

	s.change(func(c *fsmpb.LogicalCloud) { c.DefaultLimits = nil })
	s.update()
	require.Empty(t, must(limits.List(t.Context(), metav1.ListOptions{}))(t).Items)
}

// The cloud leaves a direct cluster, and stays in one behind an rsync that does not respond.
func testOtherClusterBehindRsync(t *testing.T, s *scene) {
	t.Helper()
	config := must(json.Marshal(rsync.Config{}))(t)
	edge := &fsmpb.Object{Kind: &fsmpb.Object_Provider{
		Provider: &fsmpb.ClusterProvider{Metadata: named("edge"), Rsync: &fsmpb.Rsync{}},
	}}
	must(s.secrets.PutProvider(t.Context(), &fsmpb.PutObject{Object: edge}, config, nil, ""))(t)
	register := func(server, ca int, replace bool) {
		at := s.View().KubernetesCluster(provider, clusterName(server))
		of := s.View().KubernetesCluster(provider, clusterName(ca))
		k := &fsmpb.KubernetesCluster{
			Provider:  "edge",
			Metadata:  named("site"),
			Server:    at.GetServer(),
			Authority: of.GetAuthority(),
		}
		put := &fsmpb.PutObject{Object: &fsmpb.Object{Kind: &fsmpb.Object_Cluster{Cluster: k}}, Replace: replace}
		must(s.secrets.PutCluster(t.Context(), put, []byte("never opened"), nil, ""))(t)
	}
	register(1, 1, false)
	s.lead()
	s.cloud("c", nil)
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Reference{Reference: &fsmpb.ClusterReference{
		Project: project, Cloud: "c", Metadata: named("site"), Provider: "edge", Cluster: "site",
	}}})
	s.instantiate("c")
	for _, shared := range [][2]int{{0, 1}, {1, 0}, {1, 1}} {
		register(shared[0], shared[1], true)
		s.refer("c", 0)
		s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
		s.eventually(func() bool { return s.row("c", 0).GetApplied() != 0 }, "c", "it should be applied")
		s.deleteReference(0)
		s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
		s.eventually(func() bool { return s.row("c", 0) == nil || s.row("c", 0).GetRemoved() }, "c", "it should leave")
		if shared != [2]int{1, 1} {
			s.requireNamespace()
			require.Contains(t, s.remarks(), "was kept with its content: a logical cloud uses it in edge/site")
		}
	}
	_, err := s.admin(0).CoreV1().Namespaces().Get(t.Context(), s.namespace("c"), metav1.GetOptions{})
	require.True(t, apierrors.IsNotFound(err), err)
}
