package clouds

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/seal"
)

const (
	// patience is the longest wait for something that should take a moment.
	patience     = 90 * time.Second
	pollInterval = time.Millisecond

	project  = "project"
	provider = "provider"
)

// scene is a replicated state with one replica, which applies commands immediately, and Kubernetes
// clusters registered as k0, k1, and so on. Scenes can share clusters, because each has its own
// cluster ID.
type scene struct {
	t testing.TB
	*fsmtest.State
	sealer  *seal.Sealer
	secrets *Secrets
	cfg     Config
	kube    []*kubetest.Cluster
	stops   []func() // of controllers

	patience time.Duration
}

var sceneCount atomic.Int64

func newScene(t testing.TB, kube ...*kubetest.Cluster) *scene {
	t.Helper()
	s := &scene{t: t, State: fsmtest.New(fmt.Sprintf("scene-%d", sceneCount.Add(1))), kube: kube, patience: patience}
	s.Caller = &fsmpb.Caller{Name: "operator", Role: "admin"}
	s.Clock = func() int64 { return time.Now().UnixMilli() }
	s.RaiseFeatureLevel()
	path := filepath.Join(t.TempDir(), "kek")
	require.NoError(t, os.WriteFile(path, []byte(hex.EncodeToString(bytes.Repeat([]byte{7}, seal.KeySize))), 0o600))
	kek, err := seal.ParseKEK("file:" + path)
	require.NoError(t, err)
	s.sealer = seal.NewSealer(nil, kek)
	record, err := seal.NewKeyring(t.Context(), s.id(), kek)
	require.NoError(t, err)
	s.propose(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: record}))
	require.NoError(t, s.sealer.Open(t.Context(), s.View()))
	s.secrets = NewSecrets(s.sealer, s)
	s.cfg = Config{Secrets: s.secrets, RetryMin: 20 * time.Millisecond, RetryMax: 500 * time.Millisecond}
	if testing.Verbose() && os.Getenv("DUTY_LOG") != "" {
		s.cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).
			With("scene", s.id())
	}
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Project{Project: &fsmpb.Project{Metadata: named(project)}}})
	s.put(false, &fsmpb.Object{
		Kind: &fsmpb.Object_Provider{Provider: &fsmpb.ClusterProvider{Metadata: named(provider)}},
	})
	for i, k := range kube {
		s.register(clusterName(i), k.AdminKubeconfig, false)
	}
	return s
}

func named(name string) *fsmpb.Metadata { return &fsmpb.Metadata{Name: name} }

func (s *scene) id() string { return s.View().Meta().GetClusterId() }

func (s *scene) propose(cmd *fsmpb.Command) any {
	s.t.Helper()
	value, err := s.Propose(s.t.Context(), cmd)
	require.NoError(s.t, err)
	return value
}

// lead runs a new controller in a new session until the test ends or stop is called.
func (s *scene) lead(changes ...func(*Config)) (d *Controller, stop func()) {
	s.t.Helper()
	return s.leadIn(s.Begin(), changes...)
}

func (s *scene) leadIn(in *fsmtest.Session, changes ...func(*Config)) (d *Controller, stop func()) {
	s.t.Helper()
	cfg := s.cfg
	for _, change := range changes {
		change(&cfg)
	}
	d, err := New(cfg)
	require.NoError(s.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx, in) }()
	stop = sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-ended:
			require.NoError(s.t, err)
		case <-time.After(patience):
			require.Fail(s.t, "the controller does not end")
		}
	})
	s.t.Cleanup(stop)
	s.stops = append(s.stops, stop)
	return d, stop
}

// stop stops all controllers.
func (s *scene) stop() {
	for _, stop := range s.stops {
		stop()
	}
}

func (s *scene) put(replace bool, o *fsmpb.Object) {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(&fsmpb.PutObject{Object: o, Replace: replace}))
}

// register registers a Kubernetes cluster or replaces its kubeconfig.
func (s *scene) register(name, file string, replace bool) {
	s.t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(s.t, err)
	s.registerText(name, text, replace)
}

func (s *scene) registerText(name string, text []byte, replace bool, changes ...func(*fsmpb.KubernetesCluster)) {
	s.t.Helper()
	c, err := kubeconfig.Parse(text)
	require.NoError(s.t, err)
	put := &fsmpb.PutObject{
		Replace: replace,
		Object: &fsmpb.Object{Kind: &fsmpb.Object_Cluster{Cluster: &fsmpb.KubernetesCluster{
			Provider:      provider,
			Metadata:      named(name),
			Server:        c.Server,
			Authority:     string(c.CA),
			TlsServerName: c.TLSServerName,
		}}},
	}
	for _, change := range changes {
		change(put.GetObject().GetCluster())
	}
	_, err = s.secrets.PutCluster(s.t.Context(), put, c.Canonical(), &fsmpb.Caller{Name: "operator"}, "request")
	require.NoError(s.t, err)
}

// cloud creates a cloud with a permission on pods, a quota, and references to the clusters with
// these numbers. Its namespace is the scene's cluster ID and its name.
func (s *scene) cloud(name string, clusters []int, changes ...func(*fsmpb.LogicalCloud)) {
	s.t.Helper()
	c := &fsmpb.LogicalCloud{Project: project, Metadata: named(name), Namespace: s.namespace(name), User: "user"}
	for _, change := range changes {
		change(c)
	}
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: c}})
	s.permit(name, "pods", c.GetNamespace(), "pods")
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Quota{Quota: &fsmpb.ClusterQuota{
		Project:  project,
		Cloud:    name,
		Metadata: named("quota"),
		Hard:     map[string]string{"limits.cpu": "4", "pods": "10"},
	}}})
	for _, k := range clusters {
		s.refer(name, k)
	}
}

func (s *scene) namespace(name string) string { return strings.ToLower(s.id() + "-" + name) }

func (s *scene) permit(cloud, name, namespace string, resources ...string) {
	s.t.Helper()
	s.put(s.View().UserPermission(project, cloud, name) != nil, &fsmpb.Object{
		Kind: &fsmpb.Object_Permission{Permission: &fsmpb.UserPermission{
			Project: project, Cloud: cloud, Metadata: named(name), Namespace: namespace,
			ApiGroups: []string{""}, Resources: resources, Verbs: []string{"get", "list"},
		}},
	})
}

func ref(k int) string { return fmt.Sprintf("ref%d", k) }

func clusterName(k int) string { return fmt.Sprintf("k%d", k) }

func (s *scene) refer(cloud string, k int) {
	s.t.Helper()
	s.put(false, &fsmpb.Object{Kind: &fsmpb.Object_Reference{Reference: &fsmpb.ClusterReference{
		Project: project, Cloud: cloud, Metadata: named(ref(k)), Provider: provider, Cluster: clusterName(k),
	}}})
}

func (s *scene) act(cloud string, action fsmpb.ActOnCloud_Action) {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(&fsmpb.ActOnCloud{Project: project, Cloud: cloud, Action: action}))
}

func (s *scene) instantiate(clouds ...string) {
	s.t.Helper()
	for _, c := range clouds {
		s.act(c, fsmpb.ActOnCloud_ACTION_INSTANTIATE)
	}
}

func (s *scene) terminate(cloud string) { s.act(cloud, fsmpb.ActOnCloud_ACTION_TERMINATE) }

func (s *scene) get(cloud string) *fsmpb.LogicalCloud { return s.View().Cloud(project, cloud) }

func (s *scene) row(cloud string, k int) *fsmpb.Certificate {
	return s.View().Certificate(project, cloud, ref(k))
}

func (s *scene) await(cloud string, want fsmpb.CloudState) {
	s.t.Helper()
	s.eventually(func() bool { return s.get(cloud).GetState() == want }, cloud, "it should be %s", fsm.StateText(want))
}

func (s *scene) awaitUp(clouds ...string) {
	s.t.Helper()
	for _, c := range clouds {
		s.await(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATED)
		s.judge(c)
	}
	require.NoError(s.t, s.View().Check())
}

func (s *scene) awaitTerminated(cloud string) {
	s.t.Helper()
	s.await(cloud, fsmpb.CloudState_CLOUD_STATE_TERMINATED)
}

// awaitCode waits until a cloud's certificate waits with this code, and returns the detail.
func (s *scene) awaitCode(cloud string, k int, code string) string {
	s.t.Helper()
	s.eventually(func() bool { return s.row(cloud, k).GetCode() == code }, cloud, "it should wait because of %q", code)
	return s.row(cloud, k).GetDetail()
}

func (s *scene) eventually(done func() bool, cloud, format string, args ...any) {
	s.t.Helper()
	deadline := time.Now().Add(s.patience)
	for !done() {
		if time.Now().After(deadline) {
			require.Fail(s.t, fmt.Sprintf(format, args...), "%s is %s\n%v",
				cloud, fsm.StateText(s.get(cloud).GetState()),
				slices.Collect(s.View().Certificates(project, cloud)))
		}
		<-time.After(pollInterval)
	}
}
