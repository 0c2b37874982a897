package cli

import (
	"fmt"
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
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/test/porttest"
)

const fromTerminal = `{"apiVersion":"client.authentication.k8s.io/v1",` +
	`"kind":"ExecCredential","spec":{"interactive":true}}`

// person is the shell of someone who has signed in. The fake cluster has no identity provider, so
// her session is an admin's token, and the test chooses the list of her clouds.
// cluster/test/browser has real sessions.
type person struct {
	shell

	admin   shell
	cluster *clienttest.Cluster
	// own is the list of her clouds. While it is nil, the servers fail to give it.
	own       atomic.Pointer[wire.OwnClouds]
	suspended atomic.Bool
}

// signedIn returns Alice, who has shop/web in eu and us, and shop/wiki in eu.
func signedIn(t *testing.T) *person {
	t.Helper()
	p := &person{}
	p.cluster, p.admin = instantiated(t)
	p.admin.do(t, "clouds create shop wiki --namespace wiki --user alice --cluster-role view",
		"clouds references add shop wiki eu --provider acme", "clouds instantiate shop wiki --wait")
	p.cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch own := p.own.Load(); {
		case p.suspended.Load():
			clienttest.Problem(w, http.StatusForbidden, "forbidden", "alice@example.org is suspended: ask an admin")
		case r.URL.Path != "/v1/session/clouds":
			return false
		case own == nil:
			clienttest.Problem(w, http.StatusInternalServerError, "internal", "broken")
		default:
			clienttest.Answer(w, own)
		}
		return true
	}
	p.has(ownCloud("web", "eu", "us"), ownCloud("wiki", "eu"))
	const config = `{current-context: work, contexts: [{name: work, servers: [%[1]s], token-file: %[2]s, sso: true},
		{name: second, servers: [%[1]s], token-file: %[2]s, sso: true}]}`
	p.env = map[string]string{
		"KUBECONFIG": p.admin.env["KUBECONFIG"],
		"KEYSTEWARD_CONFIG": writeFile(t,
			fmt.Sprintf(config, strings.Join(p.cluster.URLs(), ","), p.cluster.TokenFile())),
	}
	return p
}

func ownCloud(cloud string, references ...string) wire.OwnCloud {
	return wire.OwnCloud{Project: "shop", Cloud: cloud, User: "alice", References: references}
}

func (p *person) has(clouds ...wire.OwnCloud) {
	p.own.Store(&wire.OwnClouds{Clouds: clouds, Email: "alice@example.org", Contact: "the desk"})
}

func (p *person) kubeconfig(t *testing.T) *clientcmdapi.Config {
	t.Helper()
	config, err := clientcmd.LoadFromFile(p.env["KUBECONFIG"])
	require.NoError(t, err)
	return config
}

func (p *person) contexts(t *testing.T) string {
	t.Helper()
	return strings.Join(slices.Sorted(maps.Keys(p.kubeconfig(t).Contexts)), " ")
}

func (p *person) plugin() string {
	return credentialEU + " --user=alice --sso-context work --server " + strings.Join(p.cluster.URLs(), ",")
}

func TestContextNamesDoNotDependOnTheOrder(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	var results []*clientcmdapi.Config
	for _, order := range [][]string{{"shop/web", "shop/wiki"}, {"shop/wiki", "shop/web/us", "shop/web/eu"}, {""}} {
		require.NoError(t, os.RemoveAll(p.env["KUBECONFIG"]))
		for _, cloud := range order {
			p.do(t, "kubeconfig get --merge "+cloud)
		}
		require.Equal(t, "alice@eu/shop/web alice@eu/shop/wiki alice@us/shop/web", p.contexts(t))
		config := p.kubeconfig(t)
		config.CurrentContext = ""
		results = append(results, config)
		require.Equal(t, results[0], config)
	}
}

func TestShortNameOfAnEarlierMergeKeepsItsCloud(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	p.admin.do(t, "kubeconfig get shop wiki --merge --set-current")
	for _, line := range []string{"kubeconfig get --merge", "kubeconfig get shop web --merge --force"} {
		p.do(t, line)
		config := p.kubeconfig(t)
		require.Equal(t, "alice@eu", config.CurrentContext)
		require.Equal(t, "wiki", config.Contexts["alice@eu"].Namespace)
		require.Equal(t, config.AuthInfos["alice@eu/shop/wiki"], config.AuthInfos["alice@eu"], "it is kept up to date")
	}
	p.has(ownCloud("web", "eu"))
	require.Contains(t, p.run(t, "kubeconfig", "get", "--merge").err, "current context was removed")
	require.Equal(t, "alice@eu/shop/web", p.contexts(t), "the short name does not pass to another cloud")
	require.Empty(t, p.kubeconfig(t).CurrentContext, "her next command was meant for the other cloud")
}

func TestMergeSelectsNoContextAmongSeveralProjects(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	p.admin.do(t, "clouds projects create aaa",
		"clouds create aaa trap --namespace trap --user alice --cluster-role view",
		"clouds references add aaa trap eu --provider acme", "clouds instantiate aaa trap --wait")
	trap := ownCloud("trap", "eu")
	trap.Project = "aaa"
	p.has(trap, ownCloud("web", "eu"))
	require.Contains(t, p.run(t, "kubeconfig", "get", "--merge").err, "choose one with kubectl config use-context")
	require.Equal(t, "alice@eu/aaa/trap alice@eu/shop/web", p.contexts(t))
	require.Empty(t, p.kubeconfig(t).CurrentContext)
	p.do(t, "kubeconfig get shop/web --merge")
	require.Equal(t, "alice@eu/shop/web", p.kubeconfig(t).CurrentContext)
}

func TestMergeRemovesOnlyHerEndedContexts(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	p.do(t, "kubeconfig get --merge", "kubeconfig get shop/wiki/eu --merge --kube-context second --context second")
	p.admin.do(t, "kubeconfig get shop/wiki/eu --merge --kube-context key",
		"kubeconfig get shop/wiki/eu --merge --kube-context token --exec")
	config := p.kubeconfig(t)
	config.Contexts["by-hand"] = &clientcmdapi.Context{Cluster: "alice@us/shop/web", AuthInfo: "alice@us/shop/web"}
	require.NoError(t, clientcmd.WriteToFile(*config, p.env["KUBECONFIG"]))
	before := p.kubeconfig(t)

	inactive := ownCloud("wiki", "eu")
	inactive.Inactive = true
	down := ownCloud("web", "eu", "us")
	down.Unavailable = down.References
	p.has(inactive, down)
	merged := p.run(t, "kubeconfig", "get", "--merge")
	require.Zero(t, merged.code, merged.err)
	require.Contains(t, merged.err, "shop/wiki is suspended")
	down.Inactive = true
	p.has(inactive, down)
	require.Contains(t, p.fails(t, "kubeconfig get --merge"), "shop/wiki is suspended")
	p.own.Store(&wire.OwnClouds{Clouds: []wire.OwnCloud{ownCloud("web", "eu")}, OmittedGroups: 2})
	require.Regexp(t, "2 of your groups .* --prefer-cloud", p.run(t, "kubeconfig", "get", "--merge").err)
	p.own.Store(nil)
	require.NotZero(t, p.run(t, "kubeconfig", "get", "--merge", "--timeout", "100ms").code)
	p.has(ownCloud("web", "eu"))
	p.do(t, "kubeconfig get shop/web --merge", "kubeconfig get")
	require.Equal(t, before, p.kubeconfig(t))

	require.Contains(t, p.do(t, "kubeconfig get --merge -o json"), `"removed"`)
	require.Equal(t, "alice@eu/shop/web by-hand key second token", p.contexts(t))
	require.NoError(t, clientcmd.ConfirmUsable(*p.kubeconfig(t), "by-hand"))
	require.NotContains(t, p.kubeconfig(t).AuthInfos, "alice@eu/shop/wiki")

	text, err := os.ReadFile(p.env["KUBECONFIG"])
	require.NoError(t, err)
	ofAnotherCluster := p.export()
	ofAnotherCluster.env["KUBECONFIG"] = writeFile(t, strings.ReplaceAll(string(text), clienttest.ClusterID, "another"))
	p.has()
	require.NotContains(t, ofAnotherCluster.fails(t, "kubeconfig get --merge"), "removed")
	require.Contains(t, p.fails(t, "kubeconfig get --merge"),
		"add your address alice@example.org to a cloud; if you have just joined a team")
	require.Equal(t, "by-hand key second token", p.contexts(t))
}

func TestSuspendedPersonKeepsHerContextsAndGetsNoWrongAdvice(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	p.do(t, "kubeconfig get --merge")
	before := p.kubeconfig(t)
	p.suspended.Store(true)
	p.terminal = true
	for _, line := range []string{"kubeconfig get --merge", "whoami", p.plugin()} {
		require.Regexp(t, `^[^\n]*alice@example.org is suspended[^\n]*\n$`, p.fails(t, line))
	}
	require.Equal(t, before, p.kubeconfig(t))
}

func TestTakenContextNameBlocksNoOtherCloud(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	p.env["KUBECONFIG"] = writeFile(t, `contexts: [{name: alice@eu/shop/web, context: {namespace: mine}}]`)
	require.Contains(t, p.fails(t, "kubeconfig get --merge"), "the name is taken")
	require.Equal(t, "alice@eu/shop/web alice@eu/shop/wiki alice@us/shop/web", p.contexts(t))
	require.Equal(t, "mine", p.kubeconfig(t).Contexts["alice@eu/shop/web"].Namespace)
}

func TestUnavailableClusterDoesNotBecomeCurrent(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	web := ownCloud("web", "eu", "us")
	web.Unavailable = []string{"eu", "us"}
	p.has(web)
	require.Contains(t, p.run(t, "kubeconfig", "get", "--merge").err, "kubectl has no current context")
	require.Empty(t, p.kubeconfig(t).CurrentContext)
	web.Unavailable = []string{"eu"}
	p.has(web)
	for _, line := range []string{"kubeconfig get --merge", "kubeconfig get --merge --set-current"} {
		p.do(t, line)
		require.Equal(t, "alice@us/shop/web", p.kubeconfig(t).CurrentContext)
	}
}

// lasts returns how long a command takes to fail with a text, in virtual time.
func (s shell) lasts(t *testing.T, line, wantText string) time.Duration {
	t.Helper()
	began := time.Now()
	got := s.run(t, strings.Fields(line)...)
	require.NotZero(t, got.code)
	require.Contains(t, got.err, wantText)
	return time.Since(began)
}

func TestPluginDoesNotWaitForAnUnreachableCluster(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		p := signedIn(t)
		cached := execCredential(t, p.do(t, p.plugin()))
		p.cluster.Await(-1, wire.WaitReason{Code: "cluster-unreachable", Message: "no route"})
		p.admin.do(t, "clouds rotate-key shop web")
		require.Less(t, p.admin.lasts(t, credentialEU, "no route (cluster-unreachable)"), time.Second)
		time.Sleep(2 * time.Minute) //nolint:forbidigo // virtual time: the cached answer expires
		require.Equal(t, cached.Status.ClientKeyData, execCredential(t, p.do(t, p.plugin())).Status.ClientKeyData,
			"she may still reach the cluster")
		require.Less(t, p.lasts(t, p.plugin()+" --cache-for 0", "no route (cluster-unreachable)"), time.Second)
	})
}

func TestPluginWaitsOncePerKubectlCall(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		p := signedIn(t)
		p.cluster.Kill(0)
		p.cluster.Kill(1)
		p.env["KUBERNETES_EXEC_INFO"] = fromTerminal
		require.Greater(t, p.lasts(t, p.plugin(), "no server could answer"), 20*time.Second, "it outlasts an election")
		require.Zero(t, p.lasts(t, p.plugin(), "no server could answer"))

		null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		require.NoError(t, err)
		defer null.Close()
		p.stderr = null
		require.Less(t, p.lasts(t, p.plugin()+" --ref us", ""), 4*time.Second)
	})
}

func TestPluginBeginsNoSignInWithoutATerminal(t *testing.T) {
	t.Parallel()
	p := signedIn(t)
	p.env["KUBERNETES_EXEC_INFO"] = fromTerminal
	p.do(t, "logout")
	before := len(p.cluster.Requests())
	require.Contains(t, p.fails(t, p.plugin()), "run keysteward login work --sso")
	require.Len(t, p.cluster.Requests(), before)
}

func TestSignInOutlastsItsCAFile(t *testing.T) {
	t.Parallel()
	cluster := clienttest.StartTLS(t, 1)
	sh := shell{env: map[string]string{"KEYSTEWARD_CONFIG": filepath.Join(t.TempDir(), "config")}}
	c := contexts.Context{
		Name:      "work",
		Servers:   cluster.URLs(),
		CAFile:    cluster.CAFile(),
		TokenFile: cluster.TokenFile(),
		SSO:       true,
	}
	kit.CopyCA(&c)
	require.NoError(t, contexts.Update(t.Context(), sh.env["KEYSTEWARD_CONFIG"], func(f *contexts.File) error {
		f.Set(c)
		return nil
	}))
	require.NoError(t, os.WriteFile(c.CAFile, []byte("replaced"), 0o600))
	require.Contains(t, sh.run(t, "whoami", "--context", "work").err, c.CAFile, "a file that exists has precedence")
	require.NoError(t, os.Remove(c.CAFile))
	sh.do(t, "whoami --context work")
	require.Contains(t, sh.run(t, "whoami", "--context", "work", "--ca-file", c.CAFile+".typo").err, "no such file")
}

func TestPreferredCloudIsChecked(t *testing.T) {
	t.Parallel()
	shell{}.rejects(t, "login --sso --prefer-cloud web", ExitUsage, "expected PROJECT/CLOUD")
	shell{}.rejects(t, "login --prefer-cloud shop/web --server "+closedPort(t), ExitUsage, "needs --sso")
}

func TestAccountNamespaceIsChecked(t *testing.T) {
	t.Parallel()
	const register = "clouds clusters register acme eu --kubeconfig missing "
	shell{}.rejects(t, register+"--account-namespace kube-keysteward", ExitUsage, "needs --create-account")
	for _, name := range []string{"../kube-system", "Keys"} {
		shell{}.rejects(t, register+"--create-account --account-namespace="+name, ExitUsage, "expected 1 to 63")
	}
}
