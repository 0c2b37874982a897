package kubetest

import (
	"path/filepath"
	"strconv"
)

// etcd listens on Unix sockets in the test's directory, which is the working directory of all processes. So it needs no
// ports and is not reachable from outside. etcd also requires an address to advertise. That is etcdNowhere, which nothing
// connects to.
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
	c.etcds++
	c.etcd = start(c.t, c.dir, "etcd", "--data-dir", filepath.Join(c.dir, "etcd-"+strconv.Itoa(c.etcds)),
		"--unsafe-no-fsync", "--log-level", "error",
		"--listen-client-urls", etcdClients, "--advertise-client-urls", etcdNowhere,
		"--listen-peer-urls", etcdPeers, "--initial-advertise-peer-urls", etcdNowhere, "--initial-cluster", "default="+etcdNowhere)
}

// startServer starts the API server. It sets --advertise-address, because the API server cannot detect its own address on a
// machine without a network.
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

// managerFlags returns the flags of kube-controller-manager. They raise its rate limit, because the default of 20 requests
// per second would slow down the signing of certificates.
func (c *Cluster) managerFlags() []string {
	p := c.pki
	return []string{
		"--kubeconfig", c.AdminKubeconfig, "--secure-port", "0", "--leader-elect=false", "--profiling=false",
		"--cluster-signing-cert-file", p.file("ca.crt"), "--cluster-signing-key-file", p.file("server.key"),
		"--service-account-private-key-file", p.file("signer.key"), "--root-ca-file", p.file("ca.crt"),
		"--use-service-account-credentials=true", "--kube-api-qps", "500", "--kube-api-burst", "1000",
		"--controllers", controllers,
	}
}
