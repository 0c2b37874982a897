//go:build integration

package scenarios

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// manualClient is a program of docs/reference/http-api.md that asks for two keys.
type manualClient struct {
	// pod is the name of the pod in text.
	pod  string
	text string
	// command returns the command line that runs the text.
	command func(t *testing.T, text string) []string
}

// goProgram surrounds the page's list of servers and its quotes of Go code.
const goProgram = `package main

import (
	"context"
	"fmt"
	"os"

	"github.com/keysteward/keysteward/client"
)

func main() {
	ctx, servers, tokenFile, caFile := context.Background(), %s, ".local/tokens/operator", ""
	%s
	check(err)
	%s
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
`

func manualClients(t *testing.T) map[string]manualClient {
	t.Helper()
	page := readPage(t, "docs/reference/http-api.md")
	find := func(pattern string) string {
		found := regexp.MustCompile(pattern).FindString(page)
		require.NotEmpty(t, found, pattern)
		return found + "\n"
	}
	quotes := map[string][]string{}
	for _, m := range fencedCode.FindAllStringSubmatch(page, -1) {
		quotes[m[1]] = append(quotes[m[1]], m[2])
	}
	delete(quotes, "text") // The test vector, which package wire checks.
	require.Len(t, quotes, 2, "the page has a client that is not tested")
	require.Len(t, quotes["python"], 1)
	require.Len(t, quotes["go"], 2)
	script := find(`(?ms)^    api\(\) \{.*?^    \}`) + find(`(?m)^    pod=.*$`) +
		find(`(?ms)^    (while|until) api .*?\bdone$`)
	servers := strings.TrimSpace(find(`\[\]string\{.*?\}`))
	return map[string]manualClient{
		"curl":   {"api-0", script, interpretedBy("bash")},
		"python": {"python-0", quotes["python"][0], interpretedBy("python3")},
		"go":     {"go-0", fmt.Sprintf(goProgram, servers, quotes["go"][0], quotes["go"][1]), compiled},
	}
}

func interpretedBy(program string) func(*testing.T, string) []string {
	return func(_ *testing.T, text string) []string { return []string{program, "-c", text} }
}

func compiled(t *testing.T, text string) []string {
	t.Helper()
	root, err := programs.Root()
	require.NoError(t, err)
	program := filepath.Join(t.TempDir(), "main")
	require.NoError(t, os.WriteFile(program+".go", []byte(text), 0o600))
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags", "-s -w",
		"-o", program, program+".go")
	build.Dir = root
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return []string{program}
}

// clientRun is a manualClient in a folder of its own.
type clientRun struct {
	cmd *exec.Cmd
	out *logtest.Log
}

// prepare returns a run for this pod and this token file, in which urls replace the page's three
// addresses.
func (c manualClient) prepare(ctx context.Context, t *testing.T, pod, tokenFile string, urls []string) clientRun {
	t.Helper()
	replacer := strings.NewReplacer(`"`+c.pod+`"`, `"`+pod+`"`, "uid-", "uid-"+pod+"-",
		"http://127.0.0.1:8200", urls[0], "http://127.0.0.1:8201", urls[1], "http://127.0.0.1:8202", urls[2])
	line := c.command(t, replacer.Replace(c.text))
	run := clientRun{cmd: exec.CommandContext(ctx, line[0], line[1:]...), out: new(logtest.Log)}
	run.cmd.Dir = t.TempDir()
	run.cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	run.cmd.Stdout = run.out
	run.cmd.Stderr = run.out
	run.cmd.WaitDelay = time.Second
	require.NoError(t, os.MkdirAll(filepath.Join(run.cmd.Dir, ".local", "tokens"), 0o700))
	require.NoError(t, os.Symlink(tokenFile, filepath.Join(run.cmd.Dir, ".local", "tokens", "operator")))
	return run
}

// result returns what the client has printed, and the file of the curl loop.
func (r clientRun) result() string {
	file, _ := os.ReadFile(filepath.Join(r.cmd.Dir, ".local", "api-0.json"))
	return r.out.String() + string(file)
}

// Each client runs once for each node that it can ask first, so the killed leader is that node or
// another. The funding account can pay only one deposit until then, so every client is waiting.
func TestClientsOfTheManualSurviveAKilledLeader(t *testing.T) {
	t.Parallel()
	l := launch(t, t.TempDir(), "--funding-eth", "40").up()
	file := l.file()
	ctx, cancel := context.WithTimeout(t.Context(), 5*patience)
	defer cancel()
	var urls []string
	for _, n := range slices.Concat(file.Nodes, file.Nodes) {
		urls = append(urls, n.API)
	}
	runs := map[string]clientRun{}
	for name, c := range manualClients(t) {
		refused := c.prepare(ctx, t, "refused", filepath.Join(l.dir, "tokens", "viewer"), urls)
		require.EqualError(t, refused.cmd.Run(), "exit status 1", "%s: %s", name, refused.out)
		require.Contains(t, refused.out.String(), "viewer", name)
		for first := range file.Nodes {
			pod := fmt.Sprint(name, "-", first)
			runs[pod] = c.prepare(ctx, t, pod, filepath.Join(l.dir, "tokens", "operator"), urls[first:])
		}
	}
	for _, run := range runs {
		require.NoError(t, run.cmd.Start())
	}
	for pod, run := range runs {
		require.Eventually(t, func() bool {
			status, _ := ask(t, http.MethodGet,
				l.leader().API+"/v1/allocations/default/"+pod, file.AdminTokenFile, asJSON, nil)
			return status == http.StatusOK || status == http.StatusAccepted
		}, patience, pollTime, "%s: %s", pod, run.out)
	}
	require.Eventually(t, func() bool { return len(depositEvents(t, file.Chain)) == 1 }, patience, pollTime)

	require.NoError(t, syscall.Kill(l.leader().PID, syscall.SIGKILL))
	_, launcher := binaries(t)
	funded, err := exec.CommandContext(ctx, launcher, "fund", "--dir", l.dir, "--eth", "1000").CombinedOutput()
	require.NoError(t, err, "%s", funded)

	for pod, run := range runs {
		require.NoError(t, run.cmd.Wait(), "%s: %s", pod, run.out)
	}
	var pods, keys []string
	for _, a := range l.assignments() {
		pods = append(pods, a.Pod)
		keys = append(keys, a.Keys...)
		require.Len(t, a.Keys, 2, a.Pod)
		require.Contains(t, runs, a.Pod)
		// The Go client prints the paths of its keys.
		require.Regexp(t, "(?s)"+a.Keys[0]+".*"+a.Keys[1]+"|allocated m/.*allocated m/", runs[a.Pod].result(), a.Pod)
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(runs)), pods)
	requireDepositedOnce(t, file.Chain, keys)
}
