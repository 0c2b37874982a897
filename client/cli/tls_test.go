package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/pki"
)

func TestTLSInit(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certificates")
	got := shell{}.run(t, "tls", "init", "--out", dir,
		"--nodes", "n1=n1.example,10.0.0.1,n2=n2.example", "--api-names", "localhost", "--client", "alice=admin,bob")
	require.Zero(t, got.code, got.err)
	for _, want := range []string{
		"created CAs in " + filepath.Join(dir, "ca"),
		"n1 (n1.example, 10.0.0.1): copy " + filepath.Join(dir, "nodes", "n1"),
		"--raft-tls-ca " + filepath.Join(dir, "nodes", "n2", "raft-ca.crt"),
		"alice (role admin)", "bob (role viewer)", "--client-key " + filepath.Join(dir, "clients", "bob.key"),
	} {
		require.Contains(t, got.out, want)
	}
	require.NotContains(t, got.out, "PRIVATE KEY")
	before, err := os.ReadFile(filepath.Join(dir, "ca", "raft.key"))
	require.NoError(t, err)

	// Adding a node does not change the CAs.
	got = shell{}.run(t, "tls", "init", "--out", dir, "--nodes", "n3=n3.example", "--ca-lifetime", "1h")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "used the CAs")
	after, err := os.ReadFile(filepath.Join(dir, "ca", "raft.key"))
	require.NoError(t, err)
	require.Equal(t, before, after)

	got = shell{}.run(t, "tls", "client", "carol", "--out", dir, "--role", "operator", "--lifetime", "24h")
	require.Zero(t, got.code, got.err)
	require.FileExists(t, filepath.Join(dir, "clients", "carol.key"))

	got = shell{}.run(t, "tls", "show", dir)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "CN=carol,O=keysteward:operator")
	require.Contains(t, got.out, "n1.example 10.0.0.1")
	got = shell{}.run(t, "tls", "show", filepath.Join(dir, "clients", "alice.crt"), "-o", "json")
	require.Zero(t, got.code, got.err)
	var list []pki.Found
	require.NoError(t, json.Unmarshal([]byte(got.out), &list))
	require.Equal(t, []string{"client"}, list[0].Uses)
}

func TestTLSErrors(t *testing.T) {
	t.Parallel()
	made := t.TempDir()
	require.Zero(t, shell{}.run(t, "tls", "init", "--out", made, "--nodes", "n1=a.example").code)
	server := clienttest.Start(t, 1).URLs()[0]
	for args, wantText := range map[string]string{
		"tls init --nodes n1=a":                                "--out is required",
		"tls init --out DIR":                                   "--nodes is required",
		"tls init --out DIR --nodes n1":                        `--nodes: invalid name: "n1": expected NAME=HOST`,
		"tls init --out DIR --nodes n1=a:1":                    `host "a:1"`,
		"tls init --out DIR --nodes n1=a --client a=root":      `--client: invalid name: role "root"`,
		"tls init --out DIR --nodes n1=a --lifetime 0s":        "--lifetime 0s",
		"tls init --out DIR --nodes n1=a --api-names a:1":      `host "a:1"`,
		"tls init --out DIR --nodes n1=a --domains *":          `host "*"`,
		"tls init --out " + made + " --nodes n2=a --domains a": "--domains: the CAs in " + made + " already exist",
		"tls client --out DIR":                                 "tls client needs a name, got none",
		"tls client a --out DIR --role root":                   `role "root"`,
		"tls client a":                                         "--out is required",
		"tls client a --out " + made + " --lifetime -1h":       "--lifetime -1h",
		"tls show": "tls show needs a folder or file",
		"keys list --server SERVER --client-cert x": "--client-cert " +
			"and --client-key must be given together",
		"keys list --server SERVER --client-cert x --client-key y": "client certificates need https",
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			got := shell{}.run(t, strings.Fields(
				strings.NewReplacer("DIR", filepath.Join(t.TempDir(), "d"), "SERVER", server).Replace(args))...)
			require.Equal(t, ExitUsage, got.code, got.err)
			require.Contains(t, got.err, wantText)
		})
	}
	got := shell{}.run(t, "tls", "client", "a", "--out", t.TempDir())
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "create the CAs with keysteward tls init")
	got = shell{}.run(t, "keys", "list", "--server", clienttest.StartTLS(t, 1).URLs()[0],
		"--client-cert", "/nonexistent", "--client-key", "/nonexistent")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "unusable client certificate")
	require.Equal(t, ExitFailure, shell{}.run(t, "tls", "show", t.TempDir()+"/nothing").code)
}
