//go:build e2e

package clients

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

func TestClientLibraryWorksWithoutCgo(t *testing.T) {
	t.Parallel()
	sh := newGoModule(t, "controller").export("CGO_ENABLED=0")
	for _, system := range []string{"linux", "darwin", "windows"} {
		sh.export("GOOS="+system).run(t, "go", "build", "-mod=mod", "-o", system)
	}
	c := startCluster(t)
	c.requireBothJobs(t, sh, sh.run(t, "./linux", c.follower, c.AdminTokenFile, c.CAFile), "alice")
}

// buildClient builds the command line as a release does, and returns its path.
func buildClient(t *testing.T, platform string) string {
	t.Helper()
	sh := newShell(t)
	sh.run(t, inCheckout(t, "scripts/release/clients"), "test", sh.dir, platform)
	files, err := os.ReadDir(sh.dir)
	require.NoError(t, err)
	require.Len(t, files, 1)
	return filepath.Join(sh.dir, files[0].Name())
}

// fails returns all output of a program that must fail.
func (s shell) fails(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := s.command(t.Context(), program, args...).CombinedOutput()
	require.Error(t, err, "%s", out)
	return string(out)
}

func TestCommandLineWithoutCgoChecksKeysAndSignatures(t *testing.T) {
	t.Parallel()
	program := buildClient(t, "linux/"+runtime.GOARCH)
	c := startCluster(t)
	sh := newShell(t).export("KEYSTEWARD_SERVER="+c.follower,
		"KEYSTEWARD_TOKEN_FILE="+c.AdminTokenFile, "KEYSTEWARD_CA_FILE="+c.CAFile)
	sh.run(t, program, strings.Fields("allocate --pod staking/a --keys 2 --layout teku --out keys --timeout 2m")...)
	sh.run(t, program, "kubeconfig", "get", "shop/web", "--exec", "--merge", "--set-current", "--out", "kubeconfig")
	opened := sh.run(t, programs.Path(t, "keysteward"), "keys", "check", "keys")
	require.Equal(t, opened, sh.run(t, program, "keys", "check", "keys"))
	keys, _, _ := strings.Cut(opened, "2 keystores")
	c.requireBothJobs(t, sh.export("XDG_CACHE_HOME="+sh.dir), keys, "alice")

	require.Equal(t, c.keysteward(t, "deposits", "export"), sh.run(t, program, "deposits", "export"))
	require.Contains(t, sh.fails(t, program, "deposits", "export", "--fork-version", "0x01020304"),
		"invalid deposit signature")
	for _, command := range []string{"init", "deposit-data", "server"} {
		require.Contains(t, sh.fails(t, program, command), "CGO_ENABLED=1")
	}
}
