//go:build integration

package leaderlabel

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/nodetest"
)

const (
	namespace = "default"
	patience  = 20 * time.Second
)

// scene is an API server with pods ks-0, ks-1, … of one StatefulSet.
type scene struct {
	t       *testing.T
	kube    *kubetest.Cluster
	pods    core.PodInterface
	config  *rest.Config // with the required permissions only
	journal *logtest.Log
}

func newScene(t *testing.T, pods int) *scene {
	t.Helper()
	s := &scene{t: t, kube: kubetest.Start(t), journal: &logtest.Log{}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.journal.String())
		}
	})
	admin, err := core.NewForConfig(s.kube.Admin)
	require.NoError(t, err)
	s.pods = admin.Pods(namespace)
	s.config, err = kubernetes.Config(s.kube.UserKubeconfig("member",
		rbacv1.PolicyRule{
			APIGroups: []string{""},
			Resources: []string{"pods"},
			Verbs:     []string{"get", "list", "watch", "patch"},
		}), nil)
	require.NoError(t, err)
	for i := range pods {
		s.pod(fmt.Sprintf("ks-%d", i), "the set")
	}
	return s
}

// pod creates a pod with a controller of this UID.
func (s *scene) pod(name, controller string) {
	s.t.Helper()
	s.kube.CreatePod(namespace, name)
	yes := true
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"ownerReferences": []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "ks", UID: types.UID(controller), Controller: &yes},
	}}})
	require.NoError(s.t, err)
	_, err = s.pods.Patch(s.t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
	require.NoError(s.t, err)
}

// label sets the label, or removes it if value is empty.
func (s *scene) label(name, value string) {
	s.t.Helper()
	patch := fmt.Sprintf(`{"metadata":{"labels":{%q:%q}}}`, Label, value)
	if value == "" {
		patch = fmt.Sprintf(`{"metadata":{"labels":{%q:null}}}`, Label)
	}
	_, err := s.pods.Patch(s.t.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	require.NoError(s.t, err)
}

// requireLabeled waits until exactly these pods have the label.
func (s *scene) requireLabeled(names ...string) {
	s.t.Helper()
	var have []string
	require.Eventually(s.t, func() bool {
		list, err := s.pods.List(s.t.Context(), metav1.ListOptions{LabelSelector: Label + "=" + Leader})
		if err != nil {
			return false
		}
		have = nil
		for i := range list.Items {
			have = append(have, list.Items[i].Name)
		}
		return slices.Equal(have, names)
	}, patience, 10*time.Millisecond, "%v should be labeled", names)
}

func (s *scene) controller(pod string) *Controller {
	s.t.Helper()
	d, err := New(Config{
		Kubernetes: s.config,
		Namespace:  namespace,
		Pod:        pod,
		Logger:     slog.New(slog.NewTextHandler(s.journal, nil)),
	})
	require.NoError(s.t, err)
	return d
}

func (s *scene) keepLabeled(d *Controller) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	done := make(chan error, 1)
	go func() { done <- d.keepLabeled(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(s.t, <-done)
	})
	s.t.Cleanup(stop)
	return stop
}

func TestOnlyOnePodIsLabeled(t *testing.T) {
	t.Parallel()
	s := newScene(t, 3)
	s.pod("other-0", "another set")
	s.label("other-0", Leader)
	s.label("ks-2", Leader) // left by a crashed leader
	stop := s.keepLabeled(s.controller("ks-1"))
	s.requireLabeled("ks-1", "other-0")
	s.label("ks-1", "")
	s.requireLabeled("ks-1", "other-0")
	s.label("ks-1", "nonsense")
	s.requireLabeled("ks-1", "other-0")

	// A paused leader wakes up and labels itself: this is undone within seconds.
	began := time.Now()
	s.label("ks-0", Leader)
	s.requireLabeled("ks-1", "other-0")
	require.Less(t, time.Since(began), 5*time.Second)
	t.Logf("undone after %v", time.Since(began))

	s.kube.Stop()
	s.kube.Restart()
	s.label("ks-0", Leader)
	s.requireLabeled("ks-1", "other-0")
	stop()
	s.requireLabeled("other-0")
}

func TestErrorsAreLogged(t *testing.T) {
	t.Parallel()
	s := newScene(t, 1)
	s.keepLabeled(s.controller("ks-7"))
	require.Eventually(t, func() bool { return s.journal.Has("read own pod: NotFound") }, patience, 10*time.Millisecond)
	d := s.controller("ks-0")
	stop := s.keepLabeled(d)
	s.requireLabeled("ks-0")
	stop()
	s.kube.DeletePod(namespace, "ks-0")
	s.pod("ks-0", "the set") // this process's pod is deleted
	s.keepLabeled(d)
	require.Eventually(t, func() bool { return s.journal.Has(ErrReplaced.Error()) }, patience, 10*time.Millisecond)
	s.requireLabeled()
	s.kube.Stop()
	s.keepLabeled(s.controller("ks-0"))
	require.Eventually(t, func() bool { return s.journal.Has("Kubernetes API unreachable") },
		patience, 10*time.Millisecond)
}

// The label follows leadership transfers and crashes.
func TestLabelFollowsTheLeader(t *testing.T) {
	t.Parallel()
	s := newScene(t, 3)
	nodes := map[string]*node.Node{}
	servers := []raft.Server(nil)
	for i := range 3 {
		name := fmt.Sprintf("ks-%d", i)
		n := nodetest.Open(t, node.Config{Name: name})
		nodes[name] = n.Node
		servers = append(servers, n.Server)
		n.Start(s.controller(name))
	}
	require.NoError(t, nodes["ks-0"].Bootstrap(servers))
	leader := func() (name string) {
		require.Eventually(t, func() bool {
			for n := range nodes {
				if nodes[n].Status().IsLeader {
					name = n
					return true
				}
			}
			return false
		}, patience, 5*time.Millisecond)
		return name
	}
	first := leader()
	s.requireLabeled(first)
	require.Eventually(t, func() bool { // transferred
		if leader() == first {
			_ = nodes[first].TransferLeadership(t.Context(), func(id string) bool { return node.NameOf(id) != first })
		}
		return leader() != first
	}, patience, 10*time.Millisecond)
	s.requireLabeled(leader())
	second := leader()
	began := time.Now()
	require.NoError(t, nodes[second].Close())
	delete(nodes, second)
	s.requireLabeled(leader())
	t.Logf("next leader labeled %v after the one before began to stop", time.Since(began))
}
