//go:build integration

package browser

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	// release is also the name of the namespace, the StatefulSet and the Service.
	release = "keysteward"
	poll    = 100 * time.Millisecond
)

var podNames = []string{"keysteward-0", "keysteward-1", "keysteward-2"}

// enterContainer gives a program the files of the current folder in place of the system's. It then
// asks no name server.
const enterContainer = `mount --bind var/run /var/run && mount --bind hosts /etc/hosts &&
mount --bind nsswitch.conf /etc/nsswitch.conf &&
exec "$@"`

// fakeKubelet does the work of a kubelet and of the controllers of Jobs and StatefulSets. A
// container is a process in a mount namespace, with the arguments, variables, Secrets, ConfigMaps
// and service account that Helm has installed. A member gets three more flags: its data folder, and
// two listening addresses on a loopback address of its own. There are no images, Services,
// NetworkPolicies or resource limits.
type fakeKubelet struct {
	t     *testing.T
	admin *rest.Config
	api   *kubernetes.Clientset
	dir   string
	// publicCAs stands for the CAs in the image.
	publicCAs string
	addresses map[string]string
	running   map[string]*exec.Cmd
	set       *appsv1.StatefulSet
}

func newFakeKubelet(t *testing.T, cluster *kubetest.Cluster, publicCAs string) *fakeKubelet {
	t.Helper()
	api, err := kubernetes.NewForConfig(cluster.Admin)
	require.NoError(t, err)
	m := &fakeKubelet{
		t: t, admin: cluster.Admin, api: api, dir: t.TempDir(), publicCAs: publicCAs,
		addresses: map[string]string{}, running: map[string]*exec.Cmd{},
	}
	subnet := fmt.Sprintf("127.%d.%d.", 1+rand.N(254), rand.N(256))
	for i, pod := range podNames {
		m.addresses[pod] = fmt.Sprint(subnet, i+1)
	}
	m.registerNode()
	t.Cleanup(func() {
		for pod := range m.running {
			m.kill(pod)
		}
	})
	return m
}

// runJob waits for a Job that has not started, and runs it.
func (m *fakeKubelet) runJob() {
	jobs := m.api.BatchV1().Jobs(release)
	var job *batchv1.Job
	require.Eventually(m.t, func() bool {
		list, err := jobs.List(m.t.Context(), metav1.ListOptions{})
		if err != nil {
			return false
		}
		for i := range list.Items {
			if list.Items[i].Status.StartTime == nil {
				job = &list.Items[i]
			}
		}
		return job != nil
	}, Patience, poll, "there is no new Job")
	job.Status.StartTime = new(metav1.Now()) // helm --wait waits for it.
	_, err := jobs.UpdateStatus(m.t.Context(), job, metav1.UpdateOptions{})
	require.NoError(m.t, err)
	// Kubernetes too repeats a Job whose new permissions are not in effect yet.
	require.NoError(m.t, await.For(m.t.Context(), Patience, errors.New("the Job keeps failing"), func() bool {
		return m.container("init", &job.Spec.Template.Spec).Run() == nil
	}))
}

// rollOut waits for a new or changed StatefulSet. It then starts all pods, or replaces them one by
// one.
func (m *fakeKubelet) rollOut() {
	sets := m.api.AppsV1().StatefulSets(release)
	require.Eventually(m.t, func() bool {
		var err error
		m.set, err = sets.Get(m.t.Context(), release, metav1.GetOptions{})
		return err == nil && m.set.Generation > m.set.Status.ObservedGeneration
	}, Patience, poll, "the StatefulSet has not changed")
	require.Len(m.t, podNames, int(*m.set.Spec.Replicas))
	for _, pod := range slices.Backward(podNames) {
		if m.running[pod] == nil {
			m.createPod(pod)
			m.start(pod)
			continue
		}
		m.stop(pod, syscall.SIGTERM)
		m.restart(pod)
	}
	for _, pod := range podNames {
		m.awaitReady(pod)
	}
	n := *m.set.Spec.Replicas
	m.set.Status = appsv1.StatefulSetStatus{
		ObservedGeneration: m.set.Generation,
		Replicas:           n,
		ReadyReplicas:      n,
		AvailableReplicas:  n,
		CurrentReplicas:    n,
		UpdatedReplicas:    n,
	}
	m.set.ResourceVersion = ""
	_, err := sets.UpdateStatus(m.t.Context(), m.set, metav1.UpdateOptions{})
	require.NoError(m.t, err)
}

func (m *fakeKubelet) start(pod string) {
	address := m.addresses[pod]
	cmd := m.container(pod, &m.set.Spec.Template.Spec,
		"--data-dir="+filepath.Join(m.dir, pod), "--api-addr="+address+":8200", "--raft-addr="+address+":8300")
	require.NoError(m.t, cmd.Start())
	m.running[pod] = cmd
}

func (m *fakeKubelet) restart(pod string) {
	m.start(pod)
	m.awaitReady(pod)
}

func (m *fakeKubelet) kill(pod string) { m.stop(pod, syscall.SIGKILL) }

func (m *fakeKubelet) stop(pod string, signal syscall.Signal) {
	require.Contains(m.t, m.running, pod)
	_ = m.running[pod].Process.Signal(signal)
	_ = m.running[pod].Wait()
	delete(m.running, pod)
}

func (m *fakeKubelet) awaitReady(pod string) {
	roots := x509.NewCertPool()
	require.True(m.t, roots.AppendCertsFromPEM([]byte(m.secret("keysteward-api-tls")["ca.crt"])))
	probe := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, ServerName: release, MinVersion: tls.VersionTLS13},
		DisableKeepAlives: true,
	}}
	path := m.set.Spec.Template.Spec.Containers[0].ReadinessProbe.HTTPGet.Path
	require.Eventually(m.t, func() bool {
		_, _, err := fetch(m.t.Context(), probe, "https://"+m.addresses[pod]+":8200"+path, nil)
		return err == nil
	}, Patience, poll, "%s is not ready", pod)
}

func (m *fakeKubelet) container(pod string, spec *corev1.PodSpec, flags ...string) *exec.Cmd {
	variables := m.variables(pod, &spec.Containers[0])
	args := []string{"--map-root-user", "--mount", "sh", "-c", enterContainer, "sh", programs.Path(m.t, "keysteward")}
	expand := strings.NewReplacer("$(POD_NAME)", variables["POD_NAME"], "$(POD_NAMESPACE)", variables["POD_NAMESPACE"])
	for _, arg := range spec.Containers[0].Args {
		args = append(args, expand.Replace(arg))
	}
	cmd := exec.CommandContext(m.t.Context(), "unshare", append(args, flags...)...)
	cmd.Dir = m.writeFiles(spec)
	cmd.Stdout = m.t.Output()
	cmd.Stderr = cmd.Stdout
	for name, value := range variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

func (m *fakeKubelet) variables(pod string, c *corev1.Container) map[string]string {
	server, err := url.Parse(m.admin.Host)
	require.NoError(m.t, err)
	variables := map[string]string{
		"KUBERNETES_SERVICE_HOST": server.Hostname(),
		"KUBERNETES_SERVICE_PORT": server.Port(),
		"SSL_CERT_FILE":           m.publicCAs,
	}
	for _, from := range c.EnvFrom {
		maps.Copy(variables, m.configMap(from.ConfigMapRef.Name))
	}
	fields := map[string]string{"metadata.name": pod, "metadata.namespace": release}
	for _, v := range c.Env {
		variables[v.Name] = v.Value
		if v.ValueFrom != nil {
			variables[v.Name] = fields[v.ValueFrom.FieldRef.FieldPath]
		}
	}
	return variables
}
