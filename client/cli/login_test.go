package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

// loggedIn returns a shell with a home folder of its own, whose current context prod is this
// cluster.
func loggedIn(t *testing.T, cluster *clienttest.Cluster) shell {
	t.Helper()
	sh := shell{
		env:   map[string]string{"HOME": t.TempDir()},
		stdin: strings.NewReader("\ufeff" + clienttest.Token + "\r\n"),
	}
	require.Equal(t, "logged in as root (admin); current context: prod\n",
		sh.prints(t, "login prod --server "+cluster.URLs()[0]))
	sh.stdin = nil
	return sh
}

func TestContextsSelectTheCluster(t *testing.T) {
	t.Parallel()
	prod := clusterWithKeys(t)
	test := clienttest.StartTLS(t, 1)
	sh := loggedIn(t, prod)
	token := test.TokenFile()
	config := filepath.Join(sh.env["HOME"], ".keysteward", "config")
	text, err := os.ReadFile(config)
	require.NoError(t, err)
	require.NotContains(t, string(text), clienttest.Token)

	sh.prints(t, "login test --server "+test.URLs()[0]+" --ca-file "+test.CAFile()+" --token-file "+token)
	require.Equal(t, "test\n", sh.prints(t, "context current"))
	require.Equal(t, "prod\ntest\n", sh.prints(t, "config get-contexts -o name"))
	require.Contains(t, sh.prints(t, "keys list"), "0 keys")
	require.Contains(t, sh.prints(t, "keys list --context prod"), "4 keys")
	require.Contains(t, sh.export("CONTEXT=prod").prints(t, "keys list"), "4 keys")
	require.Contains(t, sh.export("SERVER=x").run(t, "context", "use", "prod").err, "unset KEYSTEWARD_SERVER")
	require.Contains(t, sh.prints(t, "keys list"), "4 keys")
	sh.rejects(t, "context use prd", ExitUsage, "choose one of prod, test")
	sh.rejects(t, "keys list --context prd", ExitUsage, "choose one of prod, test")

	sh.export("TOKEN="+clienttest.Token).prints(t, "login test") // keeps servers and CA
	require.FileExists(t, token, "the user's own file")
	sh.prints(t, "context delete test")
	sh.rejects(t, "keys list", ExitUsage, "keysteward login")
	sh.prints(t, "context rm prod")
	stored, err := os.ReadDir(config + ".tokens")
	require.NoError(t, err)
	require.Empty(t, stored)
}

func TestContextsTokenGoesOnlyToItsServers(t *testing.T) {
	t.Parallel()
	other := clienttest.Start(t, 1) // it would accept the token
	sh := loggedIn(t, clienttest.Start(t, 1))
	url := other.URLs()[0]
	for _, sh := range []shell{sh, sh.export("CONTEXT=prod")} {
		sh.rejects(t, "keys list --server "+url, ExitFailure, "401")
		sh.export("SERVER="+url).rejects(t, "keys list", ExitFailure, "401")
		sh.rejects(t, "keys list --context prod --server "+url, ExitUsage, "either --context or --server")
		sh.rejects(t, "kubeconfig get a b c --merge --context prod --server "+url, ExitFailure, "401")
		sh.rejects(t, "login prod --force --server "+url, ExitUsage, "no token given")
		require.Contains(t, sh.prints(t, "__complete keys show --server "+url+" 0x"), "401")
		sh.export("SERVER="+url, "TOKEN=other", "TOKEN_FILE=missing").prints(t, "keys list --context prod")
	}
	require.NotEmpty(t, other.Requests())
	for _, request := range other.Requests() {
		require.Empty(t, request.Authorization, request.Path)
	}
}

func TestEmptyFlagDoesNotSelectTheCurrentContext(t *testing.T) {
	t.Parallel()
	sh := loggedIn(t, clienttest.Start(t, 1))
	sh.rejects(t, "keys list --server=", ExitUsage, "--server is required")
	sh.rejects(t, "keys list --context=", ExitUsage, "--context is empty")
}

func TestTokenComesFromItsVariable(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster).export("CONFIG=" + writeFile(t, "not read: ["))
	sh.export("TOKEN_FILE=", "TOKEN="+clienttest.Token+"\n").prints(t, "keys list")
	sh.export("TOKEN=hunter2").prints(t, "keys list") // the file goes first
	for _, wrong := range []string{"hunter2", "Bearer hunter2"} {
		got := loggedIn(t, cluster).export("TOKEN="+wrong).run(t, "keys", "list", "-v")
		require.Contains(t, got.err, "check KEYSTEWARD_TOKEN")
		require.NotContains(t, got.err, "hunter2")
	}
}

func TestFailedLoginChangesNothing(t *testing.T) {
	t.Parallel()
	sh := loggedIn(t, clienttest.Start(t, 1))
	sh.export("TOKEN=wrong").rejects(t, "login", ExitFailure, "401")
	sh.rejects(t, "login prod --server "+closedPort(t), ExitFailure, "has different servers")
	sh.rejects(t, "login new", ExitUsage, "a new context needs --server")
	sh.rejects(t, "login ../x --server "+closedPort(t), ExitUsage, "context name")
	sh.rejects(t, "login "+closedPort(t), ExitUsage, "give it as --server")
	sh.rejects(t, "login kst_abc", ExitUsage, "this is a token")
	sh.prints(t, "keys list")
}

func TestContextOfAKubeconfig(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := loggedIn(t, cluster)
	sh.prints(t, "clouds providers create acme")
	register := "clouds clusters register --kubeconfig " +
		adminKubeconfig(t, strings.Replace(closedPort(t), "http", "https", 1),
			nil) + " acme "
	at(cluster).prints(t, register+"a --context admin")
	at(cluster).export("CONTEXT=admin").prints(t, register+"b")
	sh.prints(t, register+"c --context prod --kube-context admin")
	sh.rejects(t, register+"d --context admin", ExitUsage, "use --kube-context")
}

func TestLogoutKeepsTheServersAndTheUsersOwnFiles(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := loggedIn(t, cluster)
	require.Regexp(t, `(?s)name +root\nrole +admin\n.*context +prod\n`, sh.prints(t, "whoami"))
	require.Contains(t, sh.prints(t, "logout"), "logged out of context prod")
	stored, err := os.ReadDir(filepath.Join(sh.env["HOME"], ".keysteward", "config.tokens"))
	require.NoError(t, err)
	require.Empty(t, stored)
	sh.rejects(t, "whoami", ExitFailure, "context prod has no credentials: run keysteward login prod")
	require.Contains(t, sh.prints(t, "logout"), "nothing to do")

	own := cluster.TokenFile()
	sh.do(t, "login --token-file "+own, "whoami", "logout prod")
	require.FileExists(t, own)
}

func TestLogoutDoesNotFallBackToTheAdminCertificate(t *testing.T) {
	t.Parallel()
	config := writeFile(t, `contexts: [{name: a, servers: `+
		`["https://127.0.0.1:1"], token-file: viewer, kubernetes: {release: keysteward}}]`)
	sh := shell{env: map[string]string{"KEYSTEWARD_CONFIG": config}}
	sh.rejects(t, "logout", ExitFailure, "no current context")
	require.Empty(t, sh.do(t, "logout a", "context list -o name"))
}
