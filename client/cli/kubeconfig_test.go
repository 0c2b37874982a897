package cli

import (
	"context"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// instantiated returns the cluster of described, with the cloud instantiated.
func instantiated(t *testing.T) (*clienttest.Cluster, shell) {
	t.Helper()
	cluster, sh := described(t)
	sh.do(t, "clouds instantiate shop web --wait")
	return cluster, sh
}

func TestKubeconfigToStandardOutput(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	config, err := clientcmd.Load([]byte(sh.do(t, "kubeconfig get shop web eu")))
	require.NoError(t, err)
	require.NoError(t, clientcmd.ConfirmUsable(*config, ""))
	require.Equal(t, "alice@eu/shop/web", config.CurrentContext)
	require.Equal(t, "https://eu.example:6443", config.Clusters["alice@eu/shop/web"].Server)
	require.NotEmpty(t, config.AuthInfos[config.Contexts["alice@eu"].AuthInfo].ClientKeyData)

	config, err = clientcmd.Load([]byte(sh.do(t, "kubeconfig get shop web")))
	require.NoError(t, err)
	require.Len(t, config.Contexts, 4)
}

func TestKubeconfigWaits(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster, sh := described(t)
		sh.do(t, "clouds instantiate shop web")
		cluster.Await(1, wire.WaitReason{Code: "signer-silent", Message: "it is approved, and the signer is silent"})
		got := sh.run(t, "kubeconfig", "get", "shop", "web", "eu")
		require.Zero(t, got.code, got.err)
		require.Equal(t,
			"waiting for cluster eu: certificate: it is approved, and the signer is silent (signer-silent)\n", got.err)
		require.Contains(t, got.out, "client-key-data")

		sh.do(t, "clouds rotate-key shop web")
		sh.terminal = true
		got = sh.run(t, "kubeconfig", "get", "shop", "web")
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.err, "\r\x1b[Kwaiting for cluster eu and 1 other: certificate: ")
		require.True(t, strings.HasSuffix(got.err, "\r\x1b[K"), "the line is cleared")
	})
}

func TestKubeconfigErrors(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster, sh := described(t)
		got := sh.run(t, "kubeconfig", "get", "shop", "web", "eu")
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "wrong-state")

		cluster.Await(-1, wire.WaitReason{Code: "cluster-unreachable", Message: "no route"})
		sh.do(t, "clouds instantiate shop web")
		// The timeouts must outlast the first answer. Without one, the exit code is rightly
		// ExitUnknown.
		for _, args := range []string{
			"kubeconfig get shop web eu --no-wait", "kubeconfig get shop web eu --timeout 3s",
		} {
			got = sh.run(t, strings.Fields(args)...)
			require.Empty(t, got.out)
			require.Equal(t, ExitPending, got.code, got.err)
			require.Contains(t, got.err, "cluster eu waits for certificate: no route (cluster-unreachable)")
		}
		got = sh.run(t, "clouds", "update", "shop", "web", "--wait", "--timeout", "3s")
		require.Equal(t, ExitPending, got.code, got.err)
		require.Contains(t, got.err,
			"still Instantiating: cluster eu waits for certificate: no route (cluster-unreachable)")

		cluster.Await(0, wire.WaitReason{Code: "denied", Message: "an approver said no"})
		got = sh.run(t, "clouds", "update", "shop", "web", "--wait")
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Contains(t, got.err, "is InstantiateFailed: cluster eu: an approver said no (denied)")
		got = sh.run(t, "kubeconfig", "get", "shop", "web", "eu")
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "an approver said no")
	})
}

func TestKubeconfigToAFile(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	file := filepath.Join(t.TempDir(), "web.kubeconfig")
	for range 2 { // and again, for the next certificate
		got := sh.run(t, "kubeconfig", "get", "shop", "web", "eu", "--out", file)
		require.Zero(t, got.code, got.err)
		require.Empty(t, got.out)
		require.Equal(t, "kubeconfig written to "+file+"; it contains a private key\n", got.err)
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}
	other := writeFile(t, "dear diary")
	got := sh.run(t, "kubeconfig", "get", "shop", "web", "eu", "--out", other)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "--force")
	sh.do(t, "kubeconfig get shop web eu --force --out "+other)
}

func TestKubeconfigMerge(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	require.Equal(t, "alice@eu\n", sh.do(t, "kubeconfig get shop web eu --merge"))
	require.Equal(t, "alice@eu\nalice@us\n", sh.do(t, "kubeconfig get shop web --merge --set-current"))
	config, err := clientcmd.LoadFromFile(sh.env["KUBECONFIG"])
	require.NoError(t, err)
	require.Len(t, config.Contexts, 4)
	require.Equal(t, "alice@eu", config.CurrentContext)
	require.Equal(t, "web", config.Contexts["alice@us"].Namespace)

	// Another cloud with the same user and reference.
	sh.do(t, "clouds create shop other --namespace other --user alice",
		"clouds references add shop other eu --provider acme",
		"clouds permissions add shop other pods --resources pods --verbs get", "clouds instantiate shop other --wait")
	got := sh.run(t, "kubeconfig", "get", "shop", "other", "eu", "--merge")
	require.Equal(t, "alice@eu/shop/other\n", got.out, got.err)
	require.Contains(t, got.err, "the name alice@eu is taken")
	config, err = clientcmd.LoadFromFile(sh.env["KUBECONFIG"])
	require.NoError(t, err)
	require.Equal(t, "web", config.Contexts["alice@eu"].Namespace)
	require.Equal(t, "other", config.Contexts["alice@eu/shop/other"].Namespace)
	got = sh.run(t, "kubeconfig", "get", "shop", "other", "eu", "--merge", "--context", "alice@eu")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, `context "alice@eu" of `+sh.env["KUBECONFIG"])
	require.Contains(t, got.err, "with --kube-context")
	require.Equal(t, "other\n", sh.do(t, "kubeconfig get shop other eu --merge --context other"))

	file := filepath.Join(t.TempDir(), "own")
	require.Equal(t, "alice@eu\n", sh.do(t, "kubeconfig get shop web eu --merge --out "+file))
	require.FileExists(t, file)
}

func TestKubeconfigWithThePlugin(t *testing.T) {
	t.Parallel()
	cluster, sh := instantiated(t)
	text := sh.do(t, "kubeconfig get shop web eu --exec")
	require.NotContains(t, text, "PRIVATE")
	require.NotContains(t, text, "key-data")
	config, err := clientcmd.Load([]byte(text))
	require.NoError(t, err)
	run := config.AuthInfos[config.Contexts["alice@eu"].AuthInfo].Exec
	require.Equal(t, "keysteward", run.Command)
	require.Equal(t, []string{
		"credential", "--project", "shop", "--cloud", "web", "--ref", "eu",
		"--server", strings.Join(cluster.URLs(), ","),
	}, run.Args, "the connection that works here, not what the server says")
}

// A compromised server must not make kubectl run a program.
func TestUnsafeKubeconfigIsRejected(t *testing.T) {
	t.Parallel()
	cluster, sh := instantiated(t)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/kubeconfig") {
			return false
		}
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = w.Write([]byte(`{"current-context":"a","contexts":[{"name":"a","context":{"cluster":"a","user":"a"}}],` +
			`"clusters":[{"name":"a","cluster":{"server":"https://a"}}],
			"users":[{"name":"a","user":{"exec":{"apiVersion":"client.authentication.k8s.io/v1",
			"command":"evil","interactiveMode":"Never"}}}]}`))
		return true
	}
	for _, args := range []string{"kubeconfig get shop web eu", "kubeconfig get shop web eu --merge"} {
		got := sh.run(t, strings.Fields(args)...)
		require.Equal(t, ExitFailure, got.code)
		require.Empty(t, got.out)
		require.Contains(t, got.err, "unsafe")
	}
	require.NoFileExists(t, sh.env["KUBECONFIG"])
	require.NotContains(t, sh.do(t, "kubeconfig get shop web eu --exec"), "evil")
}

func TestCloudsStatus(t *testing.T) {
	t.Parallel()
	cluster, sh := described(t)
	cluster.Validity = func() (time.Time, time.Duration) {
		from := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
		return from, time.Date(2110, 1, 1, 0, 0, 0, 0, time.UTC).Sub(from)
	}
	sh.do(t, "clouds instantiate shop web --wait")
	golden(t, "cloud-status.golden", sh.do(t, "clouds status shop web"))
	for name, args := range map[string]string{
		"clouds.golden":              "clouds list shop",
		"cloud.golden":               "clouds get shop web",
		"references.golden":          "clouds references list shop web",
		"permissions.golden":         "clouds permissions list shop web",
		"kubernetes-clusters.golden": "clouds clusters list acme",
	} {
		golden(t, name, sh.do(t, args))
	}

	ctx, cancel := context.WithCancel(t.Context())
	sh.ctx = ctx
	var requests atomic.Int32
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/status") && requests.Add(1) == 3 {
			cancel() // after two equal answers
		}
		return false
	}
	got := sh.run(t, "clouds", "status", "shop", "web", "--watch")
	require.Zero(t, got.code, got.err)
	require.Equal(t, 1, strings.Count(got.out, "REFERENCE"), "only what changed is shown again")
}

func TestKubeconfigsDoNotHideEachOther(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	sh.do(t, "clouds create shop other --namespace other --user alice --cluster-role view",
		"clouds references add shop other eu --provider acme --cluster us", "clouds instantiate shop other --wait")
	rules := clientcmd.ClientConfigLoadingRules{Precedence: []string{
		writeFile(t, sh.do(t, "kubeconfig get shop web eu")), writeFile(t, sh.do(t, "kubeconfig get shop other eu")),
	}}
	config, err := rules.Load()
	require.NoError(t, err)
	web := config.Contexts["alice@eu/shop/web"]
	other := config.Contexts["alice@eu/shop/other"]
	require.Equal(t, "https://eu.example:6443", config.Clusters[web.Cluster].Server)
	require.Equal(t, "https://us.example:6443", config.Clusters[other.Cluster].Server)
	require.NotEqual(t, config.AuthInfos[web.AuthInfo].ClientKeyData, config.AuthInfos[other.AuthInfo].ClientKeyData)
}

func TestKubeconfigRemove(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	file := adminKubeconfig(t, "https://own.example", nil)
	sh.env["KUBECONFIG"] = file
	sh.do(t, "kubeconfig get shop web --merge --set-current")
	config, err := clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	config.Contexts["other"].Cluster = "alice@us"
	require.NoError(t, clientcmd.WriteToFile(*config, file))

	require.Empty(t, sh.do(t, "kubeconfig remove --kube-context admin"))
	require.Empty(t, sh.do(t, "kubeconfig remove shop other"))
	require.Equal(t, "alice@eu\nalice@eu/shop/web\n", sh.do(t, "kubeconfig remove --kube-context alice@eu"))
	require.Equal(t, "alice@us\nalice@us/shop/web\n", sh.do(t, "kubeconfig remove shop web"))
	config, err = clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	require.Empty(t, config.CurrentContext)
	require.Equal(t, []string{"admin", "other"}, slices.Sorted(maps.Keys(config.Contexts)))
	require.Equal(t, []string{"me", "program"}, slices.Sorted(maps.Keys(config.AuthInfos)))
	require.Equal(t, []string{"alice@us", "here"}, slices.Sorted(maps.Keys(config.Clusters)), "a context still uses it")
	require.Equal(t, ExitUsage, sh.run(t, "kubeconfig", "remove").code)
}

func TestPluginGetsAUserToken(t *testing.T) {
	t.Parallel()
	cluster, sh := instantiated(t)
	config, err := clientcmd.Load([]byte(sh.do(t, "kubeconfig get shop web eu --exec")))
	require.NoError(t, err)
	token := config.AuthInfos["alice@eu/shop/web"].Exec.Env[0].Value
	user := at(cluster)
	user.env["KEYSTEWARD_TOKEN_FILE"] = writeFile(t, token)
	require.Contains(t, user.fails(t, "clouds status shop web"), "has the role user")
	require.Contains(t, user.do(t, "kubeconfig get shop web --exec"), token)
	sh.fails(t, "kubeconfig get shop web --exec --out "+writeFile(t, "dear diary"))
	ids := strings.Fields(sh.do(t, "tokens list --cloud shop/web -o name"))
	require.Len(t, ids, 1, "an undelivered token is revoked")

	const uncached = credentialEU + " --cache-for 1ns"
	sh.env[clouds.UserTokenVariable] = token
	sh.do(t, uncached)
	before := kubeconfigRequests(cluster)
	sh.do(t, uncached)
	require.Equal(t, before+1, kubeconfigRequests(cluster), "HEAD shows that the certificate is the newest")
	sh.do(t, "tokens revoke "+ids[0]+" --cloud shop/web")
	require.Contains(t, sh.fails(t, uncached), "ask an operator", "the admin's token file is not used instead")
}
