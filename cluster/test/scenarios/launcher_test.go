//go:build integration

package scenarios

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/local"
)

func TestNewClusterGivesEachPodItsOwnKeys(t *testing.T) {
	t.Parallel()
	// paths with spaces must be quoted in printed commands
	dir := filepath.Join(t.TempDir(), "a folder")
	layouts := keystore.Layouts()
	l := launch(t, dir, "--examples", strconv.Itoa(len(layouts))).up()

	file := requireClusterFile(t, l)
	var keys []string
	secrets := secretsOf(t, dir)
	for i := range layouts {
		have, raw := readPod(t, filepath.Join(dir, "pods", "validator-"+strconv.Itoa(i)), 2)
		keys = append(keys, have...)
		for _, s := range raw {
			secrets = append(secrets, secretBytes("validator key", s))
		}
	}
	requireDepositedOnce(t, file.Chain, keys)
	require.Contains(t, l.out.String(), "validator-0  2 keys as keystores")
	requireCommandsWork(t, l, len(layouts))
	more, _ := readPod(t, filepath.Join(dir, "pods", "validator-"+strconv.Itoa(len(layouts))), 2)
	requireDepositedOnce(t, file.Chain, append(keys, more...))
	requireNoSecrets(t, l, secrets)

	l.signal(syscall.SIGINT)
	require.Zero(t, l.waitExit())
	require.Contains(t, l.out.String(), "stopping")
}

// requireClusterFile compares cluster.json with the running cluster.
func requireClusterFile(t *testing.T, l *launcherProcess) local.ClusterFile {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(l.dir, local.ClusterFileName))
	require.NoError(t, err)
	file := l.file()
	known, err := json.Marshal(file)
	require.NoError(t, err)
	require.JSONEq(t, string(known), string(raw), "the file has exactly the fields of its type")
	require.Len(t, file.Nodes, 3)
	cluster := l.clusterStatus(l.leader())
	require.Equal(t, 1, cluster.FailureTolerance)
	for _, n := range cluster.Nodes {
		found := false
		for _, have := range file.Nodes {
			same := have.ID == n.ID && have.API == n.API && have.Raft == n.Raft
			found = found || (same && alive(have.PID))
		}
		require.True(t, found, "%+v is not in %+v", n, file.Nodes)
	}
	requireMode(t, l.dir, 0o700)
	requireMode(t, file.AdminTokenFile, 0o600)
	requireMode(t, file.MnemonicFile, 0o600)
	return file
}

// requireCommandsWork runs the commands that the launcher printed in a shell.
func requireCommandsWork(t *testing.T, l *launcherProcess, pods int) {
	t.Helper()
	paste := func(title string) string { return runPrintedCommand(t, l.out.String(), title) }
	paste("keys for another pod")
	require.Len(t, l.assignments(), pods+1)
	chain := l.file().Chain
	verified, err := l.keysteward("deposits", "verify", "--execution-rpc", chain.RPC,
		"--deposit-contract", chain.DepositContract, "--fork-version", chain.ForkVersion)
	require.NoError(t, err, verified)
	require.Contains(t, verified, "no difference")
	// On a busy machine, the leader may have changed since this was printed.
	killed := regexp.MustCompile(`kill -9 (\d+)`).FindStringSubmatch(l.out.String())
	require.Len(t, killed, 2)
	pid, err := strconv.Atoi(killed[1])
	require.NoError(t, err)
	paste("kill the leader")
	requireExited(t, pid)
	require.NotEqual(t, pid, l.leader().PID)
	l.await("stopped: killed by SIGKILL")
	paste("Restart stopped nodes")
	l.await("restarted, PID")
	l.awaitCaughtUp()
}

// runPrintedCommand runs the command below a title in the launcher's output.
func runPrintedCommand(t *testing.T, text, title string) string {
	t.Helper()
	_, rest, found := strings.Cut(text, title)
	require.True(t, found, title)
	line := strings.Split(strings.NewReplacer("\n\n", "\n", "\\\n", "").Replace(rest), "\n")[1]
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", line)
	cmd.Dir = "/"
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", line, out)
	return string(out)
}

func TestRestartChangesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir, "--examples", "2").up()
	before := l.assignments()
	require.Len(t, before, 2)
	file := l.file()
	files := fingerprint(t, filepath.Join(dir, "pods"))
	l.signal(syscall.SIGTERM)
	require.Zero(t, l.waitExit())

	// After an orderly stop, the example pods request keys again and get the same ones.
	l = launch(t, dir, "--examples", "2").up()
	require.Equal(t, before, l.assignments())
	require.Equal(t, files, fingerprint(t, filepath.Join(dir, "pods")), "no file was rewritten")
	again := l.file()
	require.Equal(t, file.Chain, again.Chain)
	for i := range again.Nodes {
		require.NotEqual(t, file.Nodes[i].PID, again.Nodes[i].PID)
		again.Nodes[i].PID = file.Nodes[i].PID
	}
	require.Equal(t, file, again, "the same cluster at the same addresses")

	// All nodes killed at once.
	for _, n := range l.file().Nodes {
		require.NoError(t, syscall.Kill(n.PID, syscall.SIGKILL))
	}
	require.Eventually(t, func() bool {
		return strings.Count(l.out.String(), "stopped: killed") == 3
	}, patience, 10*time.Millisecond)
	l.signal(syscall.SIGHUP)
	require.Eventually(t, func() bool {
		return strings.Count(l.out.String(), "restarted, PID") == 3
	}, patience, 10*time.Millisecond)
	require.Equal(t, before, l.assignments())
	var keys []string
	for i := range 2 {
		out := filepath.Join(dir, "pods", "validator-"+strconv.Itoa(i))
		_, err := l.keysteward("allocate", "--pod", "validator-"+strconv.Itoa(i), "--keys", "2", "--out", out,
			"--layout", string(keystore.Layouts()[i]))
		require.NoError(t, err)
		have, _ := readPod(t, out, 2)
		keys = append(keys, have...)
	}
	require.Equal(t, files, fingerprint(t, filepath.Join(dir, "pods")), "no file was rewritten")
	requireDepositedOnce(t, file.Chain, keys)
	requireIndexed(t, l, len(keys))
	requireOneLauncher(t, dir)
}

// requireIndexed waits until every node has indexed all DepositEvents, and requires that the index
// was loaded from disk after the restart.
func requireIndexed(t *testing.T, l *launcherProcess, events int) {
	t.Helper()
	whole := regexp.MustCompile(`(?m)^n\d-\S+: deposit index up to date at block \d+, ` +
		strconv.Itoa(events) + ` events$`)
	var out string
	require.Eventually(t, func() bool {
		var err error
		out, err = l.keysteward("cluster", "status", "-o", "wide")
		return err == nil && len(whole.FindAllString(out, -1)) == 3
	}, patience, 100*time.Millisecond, "%s", out)
	for i := range 3 {
		log, err := os.ReadFile(filepath.Join(l.dir, nodeName(i), "log"))
		require.NoError(t, err)
		require.Contains(t, string(log), "deposit index loaded")
	}
}

// requireOneLauncher requires that a second launcher cannot use the folder.
func requireOneLauncher(t *testing.T, dir string) {
	t.Helper()
	second := failedLaunch(t, dir)
	require.Contains(t, second, "in use by another")
}

// failedLaunch requires that a launcher fails, and returns its output.
func failedLaunch(t *testing.T, dir string, args ...string) string {
	t.Helper()
	keysteward, launcher := binaries(t)
	args = append([]string{"--dir", dir, "--keysteward", keysteward}, args...)
	out, err := exec.CommandContext(t.Context(), launcher, args...).CombinedOutput()
	require.Error(t, err, "%s", out)
	return string(out)
}

func TestProcessesEndWhenTheLauncherIsKilled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir, "--examples", "1").up()
	before := l.assignments()
	file := l.file()
	l.signal(syscall.SIGKILL)
	<-l.done
	for _, n := range file.Nodes {
		requireExited(t, n.PID)
	}
	require.Eventually(t, func() bool { return len(processesOf(dir)) == 0 }, patience, 10*time.Millisecond)
	require.Contains(t, failedLaunch(t, dir, "--nodes", "5"), "was created with --nodes 3")

	l = launch(t, dir, "--examples", "2").up()
	require.Equal(t, before, l.assignments()[:1])
	keys, _ := readPod(t, filepath.Join(dir, "pods", "validator-0"), 2)
	more, _ := readPod(t, filepath.Join(dir, "pods", "validator-1"), 2)
	requireDepositedOnce(t, l.file().Chain, append(keys, more...))
}

// A launcher that restarts without examples suggests a command for a pod without keys.
func TestSuggestedPodHasNoKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir, "--nodes", "1", "--examples", "1").up()
	elsewhere := filepath.Join(t.TempDir(), "keys")
	_, err := l.keysteward("allocate", "--pod", "validator-1", "--keys", "1", "--out", elsewhere, "--layout", "prysm")
	require.NoError(t, err)
	l.signal(syscall.SIGINT)
	require.Zero(t, l.waitExit())

	l = launch(t, dir).up() // validator-0 has a folder here, validator-1 keys in another one
	require.Contains(t, runPrintedCommand(t, l.out.String(), "keys for another pod"),
		"pod default/validator-2 holds 2 keys")
	l.signal(syscall.SIGINT)
	require.Zero(t, l.waitExit())
}

func TestReleasedExampleStaysReleasedAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir, "--nodes", "1", "--examples", "1").up()
	_, err := l.keysteward("release", "--pod", "validator-0")
	require.NoError(t, err)
	l.signal(syscall.SIGINT)
	require.Zero(t, l.waitExit())

	l = launch(t, dir, "--examples", "1", "--once")
	require.Zero(t, l.waitExit(), "%s", l.out)
	require.NotContains(t, l.out.String(), "as keystores")
}

func TestLauncherWithOnceStopsAutomatically(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir, "--nodes", "1", "--examples", "1", "--once")
	require.Zero(t, l.waitExit(), "%s", l.out)
	readPod(t, filepath.Join(dir, "pods", "validator-0"), 2)
	require.Contains(t, l.out.String(), "validator-0")
}

func TestInterruptedStartLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args []string
		code int
	}{
		"that was to stay":            {nil, 0},
		"that was to finish its work": {[]string{"--once", "--examples", "3"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := launch(t, t.TempDir(), c.args...)
			l.await("3 nodes")
			l.signal(syscall.SIGTERM)
			require.Equal(t, c.code, l.waitExit(), "%s", l.out)
			require.NoFileExists(t, filepath.Join(l.dir, local.ClusterFileName))
		})
	}
}

// alive reports whether a process runs. A zombie has no command line.
func alive(pid int) bool {
	line, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
	return len(line) > 0
}

func requireExited(t *testing.T, pid int) {
	t.Helper()
	require.Eventually(t, func() bool { return !alive(pid) }, patience, pollTime, "process %d still runs", pid)
}
