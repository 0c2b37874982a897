//go:build integration

package browser

import (
	"bufio"
	"encoding/pem"
	"log/slog"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/programs"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// company has an OpenID provider, a Kubernetes API, and three nodes behind a balancer that ends
// TLS.
type company struct {
	*cluster

	url, caFile string
	providerDir string
	// killed is the API of the node that the balancer leaves out.
	killed atomic.Value
}

func startCompany(t *testing.T, sessionDuration string) *company {
	t.Helper()
	c := &company{providerDir: t.TempDir()}
	kubernetes := kubetest.Start(t, kubetest.WithSigner())
	var requests atomic.Int64
	balancer := porttest.NewUnstartedServer(t, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		next := func() string { return c.Nodes[requests.Add(1)%3].API }
		node := next()
		for node == c.killed.Load() {
			node = next()
		}
		r.SetURL(&url.URL{Scheme: "http", Host: strings.TrimPrefix(node, "http://")})
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}})
	c.url = "https://" + balancer.Listener.Addr().String()
	c.cluster = startCluster(t,
		"--node-flag=--oidc-issuer="+c.startProvider(t), "--node-flag=--oidc-client-id=keysteward",
		"--node-flag=--oidc-redirect-url="+c.url+signin.CallbackPath, "--node-flag=--oidc-contact=the platform team",
		"--node-flag=--oidc-roles="+texttest.File(t, `{"users":[{"group":"staff","role":"user"}]}`),
		"--node-flag=--session-duration="+sessionDuration)
	// Chromium aborts its first handshakes.
	balancer.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	balancer.StartTLS()
	t.Cleanup(balancer.Close)
	c.caFile = texttest.File(t,
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: balancer.Certificate().Raw})))
	c.operate(t, "clouds", "clusters", "register", "acme/eu",
		"--kubeconfig", kubernetes.AdminKubeconfig, "--create-account")
	return c
}

func (c *company) startProvider(t *testing.T, args ...string) (address string) {
	t.Helper()
	require.NoError(t, os.CopyFS(c.providerDir, os.DirFS("testdata")))
	modules := filepath.Join(programs.Path(t, "oidc-provider"), "node_modules")
	require.NoError(t, os.Symlink(modules, filepath.Join(c.providerDir, "node_modules")))
	cmd := exec.CommandContext(t.Context(),
		"node", append([]string{"provider.mjs", c.url + signin.CallbackPath}, args...)...)
	cmd.Dir = c.providerDir
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	lines := bufio.NewScanner(out)
	for !strings.HasPrefix(lines.Text(), "http://") {
		require.True(t, lines.Scan(), "the provider does not start")
	}
	return lines.Text()
}

// operate runs a command as an admin.
func (c *company) operate(t *testing.T, args ...string) {
	t.Helper()
	run(t, "keysteward", append(args, "--server", c.url, "--ca-file", c.caFile,
		"--token-file", c.AdminTokenFile, "--timeout", "2m")...)
	c.awaitFollowers(t)
}

// awaitFollowers waits until all living nodes have applied what is committed: each checks
// suspensions in its own state.
func (c *company) awaitFollowers(t *testing.T) {
	t.Helper()
	committed, err := c.client.Assignments(t.Context(), wire.ConsistencyLinearizable)
	require.NoError(t, err)
	for _, node := range c.Nodes {
		if node.API == c.killed.Load() {
			continue
		}
		direct, err := client.New(client.Config{Servers: []string{node.API}, TokenFile: c.AdminTokenFile})
		require.NoError(t, err)
		t.Cleanup(direct.Close)
		require.Eventually(t, func() bool {
			own, err := direct.Assignments(t.Context(), wire.ConsistencyStale)
			return err == nil && own.AppliedIndex >= committed.AppliedIndex
		}, Patience, 20*time.Millisecond, "%s does not catch up", node.ID)
	}
}

// apply creates or changes the cloud shop/NAME, whose users may list pods.
func (c *company) apply(t *testing.T, name, users string) {
	t.Helper()
	c.operate(t, "apply", "-f", texttest.File(t,
		`{apiVersion: keysteward.io/v1, kind: LogicalCloud, metadata: {project: shop, name: `+name+`},
  spec: {namespace: `+name+`, clusters: [acme/eu], expiration: 90d,
    permissions: [{name: pods, resources: pods, verbs: list}], `+users+`}}`))
}

func (c *company) killLeader(t *testing.T) {
	t.Helper()
	leader := c.Nodes[c.leader(t, -1)]
	c.killed.Store(leader.API)
	require.NoError(t, syscall.Kill(leader.PID, syscall.SIGKILL))
}

func (c *company) disable(t *testing.T, account string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(c.providerDir, account+".disabled"), nil, 0o600))
}
