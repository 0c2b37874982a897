package kubetest

import (
	"crypto/rsa"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/test/porttest"
)

// Issuer is the issuer of the service-account tokens.
const Issuer = "https://kubernetes.default.svc"

// startTimeout bounds the start of one program; the API server takes about 4 s.
const startTimeout = 2 * time.Minute

// Cluster is a running API server.
type Cluster struct {
	// Admin has all permissions and no rate limit.
	Admin *rest.Config
	// AdminKubeconfig is the path of a self-contained kubeconfig of the same user.
	AdminKubeconfig string
	// Kubeconfig is the path of the kubeconfig of user keysteward, who may only create token
	// reviews.
	Kubeconfig string

	t      testing.TB
	dir    string
	port   int
	pki    *pki
	core   *core.CoreV1Client
	signer *rsa.PrivateKey // signer signs service-account tokens.

	etcd *process
	// etcdStarts counts the etcd processes started so far. Each has its own data.
	etcdStarts        int
	server            *process
	signing           bool // signing is set if the cluster runs kube-controller-manager.
	controllerManager *process
	// moreControllers is appended to [controllers].
	moreControllers string
}

// Option changes what [Start] starts.
type Option func(*Cluster)

// WithSigner also runs kube-controller-manager: it signs approved CSRs, deletes namespaces and
// counts quotas.
func WithSigner() Option { return func(c *Cluster) { c.signing = true } }

// WithStatefulSets is like [WithSigner], and also creates and replaces the pods of StatefulSets. No
// kubelet runs them.
func WithStatefulSets() Option {
	return func(c *Cluster) {
		c.signing = true
		c.moreControllers = ",statefulset-controller"
	}
}

// Start starts a cluster that stops with the test. It returns once the API server is ready and,
// with a signer, has issued a certificate.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	return StartMany(t, 1, options...)[0]
}

// StartMany starts n clusters concurrently.
func StartMany(t testing.TB, n int, options ...Option) []*Cluster {
	t.Helper()
	clusters := make([]*Cluster, n)
	for i := range clusters {
		clusters[i] = launch(t, options...)
	}
	for _, c := range clusters {
		c.finish()
	}
	for _, c := range clusters {
		if c.signing {
			c.awaitSigner()
		}
	}
	return clusters
}

// launch starts the processes without waiting until they are ready.
func launch(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, dir: t.TempDir(), port: int(porttest.Reserve(t).Port())}
	for _, option := range options {
		option(c)
	}
	c.pki = newPKI(t, c.dir)
	c.signer = c.pki.signer
	c.Admin = c.pki.config(c.port, "admin", "system:masters")
	c.AdminKubeconfig = c.pki.kubeconfig("admin", c.Admin)
	c.startEtcd()
	c.startServer()
	return c
}

// finish waits for the API server, starts the controllers and creates the user keysteward.
func (c *Cluster) finish() {
	c.t.Helper()
	c.awaitReady()
	if c.signing {
		c.StartSigner()
	}
	var err error
	c.core, err = core.NewForConfig(c.Admin)
	require.NoError(c.t, err)
	c.Kubeconfig = c.pki.kubeconfig("keysteward", c.pki.config(c.port, "keysteward"))
	c.allowTokenReviews("keysteward")
}

// Stop stops the API server and keeps its data. Connections are refused.
func (c *Cluster) Stop() { c.server.stop() }

// Restart starts the API server again on the same port, and returns once it is ready.
func (c *Cluster) Restart() {
	c.t.Helper()
	c.startServer()
	c.awaitReady()
}

// Rebuild replaces the cluster with an empty one that has the same CA and port, so that only its
// content differs.
func (c *Cluster) Rebuild() {
	c.t.Helper()
	c.server.stop()
	c.etcd.stop()
	c.startEtcd()
	c.Restart()
	c.allowTokenReviews("keysteward")
}

// StopSigner stops kube-controller-manager: nothing is signed, no namespace is deleted.
func (c *Cluster) StopSigner() { c.controllerManager.stop() }

// StartSigner starts kube-controller-manager, which begins to work a second or two later. The API
// server must already be running, because kube-controller-manager exits after waiting ten seconds
// for it.
func (c *Cluster) StartSigner() {
	c.t.Helper()
	c.controllerManager = start(c.t, c.dir, "kube-controller-manager", c.managerFlags()...)
}

func (c *Cluster) awaitReady() {
	c.t.Helper()
	client, err := core.NewForConfig(c.Admin)
	require.NoError(c.t, err)
	c.server.await(c.t, func() bool {
		_, err := client.RESTClient().Get().AbsPath("/readyz").DoRaw(c.t.Context())
		return err == nil
	})
}

// etcd listens on Unix sockets in the test's directory, which is the working directory of all
// processes. So it needs no ports and is not reachable from outside. etcd also requires an address
// to advertise. That is etcdNowhere, which nothing connects to.
const (
	etcdClients = "unix://clients:0"
	etcdPeers   = "unix://peers:0"
	etcdNowhere = "http://127.0.0.1:1"
)

// controllers lists the controllers of kube-controller-manager whose effects tests can observe.
const controllers = "certificatesigningrequest-signing-controller,certificatesigningrequest-cleaner-controller," +
	"namespace-controller,resourcequota-controller,garbage-collector-controller,clusterrole-aggregation-controller," +
	"serviceaccount-controller,serviceaccount-token-controller,root-ca-certificate-publisher-controller"

func (c *Cluster) startEtcd() {
	c.t.Helper()
	c.etcdStarts++
	c.etcd = start(c.t, c.dir, "etcd", "--data-dir", filepath.Join(c.dir, "etcd-"+strconv.Itoa(c.etcdStarts)),
		"--unsafe-no-fsync", "--log-level", "error",
		"--listen-client-urls", etcdClients, "--advertise-client-urls", etcdNowhere,
		"--listen-peer-urls", etcdPeers,
		"--initial-advertise-peer-urls", etcdNowhere, "--initial-cluster", "default="+etcdNowhere)
}

// startServer starts the API server. It sets --advertise-address, because the API server cannot
// detect its own address on a machine without a network.
func (c *Cluster) startServer() {
	c.t.Helper()
	p := c.pki
	c.server = start(c.t, c.dir, "kube-apiserver", "--etcd-servers", etcdClients,
		"--bind-address", "127.0.0.1", "--secure-port", strconv.Itoa(c.port),
		"--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none", "--cert-dir", c.dir,
		"--tls-cert-file", p.file("server.crt"), "--tls-private-key-file", p.file("server.key"),
		"--client-ca-file", p.file("ca.crt"), "--service-cluster-ip-range", "10.0.0.0/24",
		"--service-account-issuer", Issuer, "--api-audiences", Issuer,
		"--service-account-signing-key-file", p.file("signer.key"), "--service-account-key-file", p.file("signer.pub"),
		"--authorization-mode", "Node,RBAC", "--profiling=false")
}

// managerFlags returns the flags of kube-controller-manager. They raise its rate limit, because the
// default of 20 requests per second would slow down the signing of certificates.
func (c *Cluster) managerFlags() []string {
	p := c.pki
	return []string{
		"--kubeconfig", c.AdminKubeconfig, "--secure-port", "0", "--leader-elect=false", "--profiling=false",
		"--cluster-signing-cert-file", p.file("ca.crt"), "--cluster-signing-key-file", p.file("server.key"),
		"--service-account-private-key-file", p.file("signer.key"), "--root-ca-file", p.file("ca.crt"),
		"--use-service-account-credentials=true", "--kube-api-qps", "500", "--kube-api-burst", "1000",
		"--controllers", controllers + c.moreControllers,
	}
}
