//go:build integration || e2e

package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/test/internal/launcher"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// cluster has three nodes with TLS, a development chain, and the logical cloud shop/web in the
// Kubernetes cluster acme/eu.
type cluster struct {
	*launcher.Cluster

	follower string
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	kubernetes := kubetest.Start(t, kubetest.WithSigner())
	c := &cluster{Cluster: launcher.ForTest(t, "--tls")}
	c.keysteward(t, "clouds", "clusters", "register", "acme/eu", "--kubeconfig", kubernetes.AdminKubeconfig)
	c.keysteward(t, "apply", "-f", inCheckout(t, "docs/start/cloud.yaml"))
	var status wire.Cluster
	require.NoError(t, json.Unmarshal([]byte(c.keysteward(t, "cluster", "status", "-o", "json")), &status))
	c.follower = c.Nodes[slices.IndexFunc(c.Nodes, func(n local.ClusterNode) bool { return n.ID != status.Leader })].API
	return c
}

func (c *cluster) keysteward(t *testing.T, args ...string) string {
	t.Helper()
	args = append(args, "--server", c.Nodes[0].API, "--token-file", c.AdminTokenFile, "--ca-file", c.CAFile)
	return newShell(t).run(t, programs.Path(t, "keysteward"), args...)
}

// requireBothJobs checks the work of a client that has printed the public keys of two decrypted
// secrets, and written a kubeconfig.
func (c *cluster) requireBothJobs(t *testing.T, sh shell, printed, user string) {
	t.Helper()
	require.Len(t, strings.Fields(printed), 2)
	require.ElementsMatch(t, strings.Fields(c.keysteward(t, "keys", "list", "--pod", "staking/a", "-o", "name")),
		strings.Fields(printed))
	sh.requireLogsIn(t, "kubeconfig", user)
}

func inCheckout(t *testing.T, path string) string {
	t.Helper()
	root, err := programs.Root()
	require.NoError(t, err)
	return filepath.Join(root, path)
}

// shell runs programs in a folder outside the checkout, with further environment variables.
type shell struct {
	dir string
	env []string
}

func newShell(t *testing.T) shell {
	t.Helper()
	return shell{dir: t.TempDir()}
}

// newGoModule returns a shell in a module of its own, which has a program of testdata and imports
// this checkout.
func newGoModule(t *testing.T, program string) shell {
	t.Helper()
	const module = "github.com/keysteward/keysteward"
	sh := newShell(t).export("GOWORK=off")
	require.NoError(t, os.CopyFS(sh.dir, os.DirFS(filepath.Join("testdata", program))))
	sh.run(t, "cp", inCheckout(t, "go.sum"), ".")
	sh.run(t, "go", "mod", "init", "example.com/"+program)
	sh.run(t, "go", "mod", "edit", "-require", module+"@v0.0.0", "-replace", module+"="+inCheckout(t, "."))
	return sh
}

func (s shell) export(variables ...string) shell {
	s.env = slices.Concat(s.env, variables)
	return s
}

func (s shell) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = s.dir
	inherited := slices.DeleteFunc(cmd.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "KEYSTEWARD_") || strings.HasPrefix(variable, "KUBECONFIG=")
	})
	cmd.Env = slices.Concat(inherited, s.env)
	return cmd
}

// run returns the standard output of a program that must succeed.
func (s shell) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := s.command(t.Context(), program, args...)
	var log bytes.Buffer
	cmd.Stderr = &log
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", cmd, out, &log)
	return string(out)
}

func (s shell) requireLogsIn(t *testing.T, kubeconfig, user string) {
	t.Helper()
	name := s.run(t, programs.Path(t, "kubectl"), "--kubeconfig", kubeconfig,
		"--cache-dir", "kubectl", "--request-timeout", "1m",
		"auth", "whoami", "-o", "jsonpath={.status.userInfo.username}")
	require.Regexp(t, "^"+user+":", name)
}
