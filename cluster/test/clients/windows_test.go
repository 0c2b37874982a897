//go:build e2e

package clients

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
)

// startWine returns a shell whose Wine has a new drive C, in the returned folder.
func startWine(t *testing.T) (sh shell, drive string) {
	t.Helper()
	prefix := t.TempDir()
	// The overrides keep Wine from downloading Mono and Gecko, and from changing the user's menus.
	sh = newShell(t).export("WINEPREFIX="+prefix, "WINEDEBUG=-all",
		"WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe=", "XDG_CACHE_HOME=")
	install := inCheckout(t, "scripts/apt-install")
	sh.run(t, install, "wine", "wine")
	// These two get no pipes, which Wine's background processes would keep open.
	require.NoError(t, sh.command(t.Context(), "wineserver", "--persistent=300").Run())
	// Each prefix has its own.
	t.Cleanup(func() { _ = sh.command(context.WithoutCancel(t.Context()), "wineserver", "--kill").Run() })
	require.NoError(t, sh.command(t.Context(), "wine", "wineboot").Run())

	drive = filepath.Join(prefix, "drive_c")
	library := filepath.Join(drive, "windows", "system32", "bcryptprimitives.dll")
	if _, err := os.Stat(library); err != nil {
		const linker = "x86_64-w64-mingw32-ld"
		sh.run(t, install, linker, "binutils-mingw-w64-x86-64")
		sh.run(t, linker, "--shared", "--entry", "0", "-o", library,
			inCheckout(t, "cluster/test/clients/testdata/bcryptprimitives.def"))
	}
	return sh, drive
}

func TestWindowsUserLogsInAndGetsAKubeconfig(t *testing.T) {
	t.Parallel()
	program := buildClient(t, "windows/amd64")
	sh, drive := startWine(t)
	c := startCluster(t)
	keysteward := func(line string) string {
		return sh.run(t, "wine", append([]string{program}, strings.Fields(line)...)...)
	}
	inProfile := func(pattern string) []string {
		found, err := filepath.Glob(filepath.Join(drive, "users", "*", pattern))
		require.NoError(t, err)
		return found
	}

	token, err := os.ReadFile(c.AdminTokenFile)
	require.NoError(t, err)
	sh.run(t, "cp", c.CAFile, "ca.pem")
	login := sh.command(t.Context(), "wine", program, "login", "prod", "--server", c.follower, "--ca-file", `.\ca.pem`)
	login.Stdin = strings.NewReader(strings.TrimSpace(string(token)) + "\r\n")
	out, err := login.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Len(t, inProfile(".keysteward/config.tokens/*"), 1)
	require.Regexp(t, "role +admin", keysteward("whoami"))
	// On a busy machine, something can need attention.
	out, _ = sh.command(t.Context(), "wine", program, "status").CombinedOutput()
	require.Contains(t, string(out), "1 of 1 kubeconfig ready")
	keysteward("backup --out monday.backup")
	keysteward("backup verify monday.backup")

	keysteward("kubeconfig get shop/web --merge --set-current")
	require.Len(t, inProfile(".kube/config"), 1)
	sh.requireLogsIn(t, inProfile(".kube/config")[0], "alice")
	require.Contains(t, keysteward("kubeconfig remove shop/web"), "alice@eu")

	keysteward("kubeconfig get shop/web --exec --merge --set-current --out kubeconfig")
	keysteward("logout")
	require.Empty(t, inProfile(".keysteward/config.tokens/*"))
	runPluginsInWine(t, filepath.Join(sh.dir, "kubeconfig"))
	sh.requireLogsIn(t, "kubeconfig", "alice")
	require.Len(t, inProfile("AppData/Local/keysteward/credentials/*.json"), 1)
	sh.requireLogsIn(t, "kubeconfig", "alice")

	for _, command := range []string{"allocate", "hold", "init", "server"} {
		require.Contains(t, sh.fails(t, "wine", program, command), command+" is not available in this build")
	}
}

// runPluginsInWine lets the kubectl of Linux run the Windows program that a kubeconfig names.
func runPluginsInWine(t *testing.T, path string) {
	t.Helper()
	config, err := clientcmd.LoadFromFile(path)
	require.NoError(t, err)
	for _, user := range config.AuthInfos {
		user.Exec.Args = append([]string{user.Exec.Command}, user.Exec.Args...)
		user.Exec.Command = "wine"
	}
	require.NoError(t, clientcmd.WriteToFile(*config, path))
}
