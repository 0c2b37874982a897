//go:build integration

package scenarios

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// firstTerminal starts `make run` with the programs that other tests have built. `make chaos` is
// only a dry run, because the package chaos has a run of its own.
const firstTerminal = strictShell + `
make() {
	if [[ $1 == chaos ]]; then set -- --dry-run "$@"; fi
	command make --old-file=build --old-file=setup "$@"
}
: >run.log
make run >run.log 2>&1 &` + awaitSummary

const strictShell = `
set -euo pipefail
ip link set lo up`

const awaitSummary = `
until grep -q 'Ctrl-C stops everything' run.log; do
	kill -0 $! || { cat run.log; exit 1; }
	sleep 0.1
done
`

const restartKilledNode = `
until grep -q 'Restart it: ' run.log; do sleep 0.1; done
$(sed -n 's/.*Restart it: //p' run.log | tail -1)
for port in 8200 8201 8202; do
	until curl -sf "http://127.0.0.1:$port/readyz"; do sleep 0.1; done
done
`

// reloadWebPage fails if the tour has killed the node whose web page the reader has open.
const reloadWebPage = `curl -sf -H 'Accept: ` +
	`text/html' --oauth2-bearer "$(cat .local/tokens/admin)" -o /dev/null "$follower/"`

// finishTour stops all processes, as the tour's last step says. A background job ignores the signal
// of Ctrl-C, so it gets SIGTERM.
const finishTour = `
make kubernetes-down
kill "$(sed -n 's/.*Restart it: kill .* //p' run.log | tail -1)"
wait
`

const useMovedCloud = `
keysteward kubeconfig get shop blog --out .local/bob --force
until kubectl --kubeconfig .local/bob auth can-i list pods; do sleep 0.1; done
`

const deleteMovedCloud = `
keysteward clouds terminate shop blog --wait
keysteward clouds delete shop blog
`

// TestManualForGettingStartedWorks runs the numbered steps of docs/start/getting-started.md and the
// page on the HTTP API, and compares their output with the pages. Then it runs the steps again in
// the same folder, where the Kubernetes cluster is new, and the cloud of the API's page is still
// live. Only the second run ends with the clean-up.
func TestManualForGettingStartedWorks(t *testing.T) {
	t.Parallel()
	root, err := programs.Root()
	require.NoError(t, err)
	page := readText(t, filepath.Join(root, "docs/start/getting-started.md"))
	tour := printedCommands(t, regexp.MustCompile(`(?s)\n## 1\. .*\n## 8\. `).FindString(page))
	cleanUp := printedCommands(t, regexp.MustCompile(`(?s)\n## 8\. .*\n## More to try\n`).FindString(page))
	httpAPI := printedCommands(t, readText(t, filepath.Join(root, "docs/reference/http-api.md")))
	commands := slices.Concat(
		[]printedCommand{{text: firstTerminal}},
		tour,
		[]printedCommand{{text: reloadWebPage}, {text: restartKilledNode}},
		httpAPI,
		[]printedCommand{{text: finishTour}, {text: firstTerminal}},
		tour,
		[]printedCommand{{text: useMovedCloud, output: []string{"yes"}}, {text: deleteMovedCloud}},
		cleanUp,
		[]printedCommand{{
			text:   "keysteward clouds clusters get acme eu || echo unregistered",
			output: []string{"unregistered"},
		}},
	)

	requirePrinted(t, linkedClone(t, root), commands)
}

// printedCommand is a command of a page, with the lines that it must print in this order. In these,
// "…" stands for any text.
type printedCommand struct {
	text   string
	output []string
}

func (c printedCommand) pattern() string {
	var lines []string
	for _, line := range c.output {
		lines = append(lines, "^"+strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*")+`\r?$`)
	}
	return "(?m)" + strings.Join(lines, "(?s:.+)")
}

// fencedCode matches a program in a page, with its language and its text.
var fencedCode = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```")

func printedCommands(t *testing.T, page string) (commands []printedCommand) {
	t.Helper()
	for line := range strings.SplitSeq(fencedCode.ReplaceAllString(page, ""), "\n") {
		code, isCode := strings.CutPrefix(line, "    ")
		output, isOutput := strings.CutPrefix(code, "# ")
		last := len(commands) - 1
		switch {
		case !isCode:
		case isOutput:
			commands[last].output = append(commands[last].output, output)
		case strings.HasPrefix(code, " "), code == "}", code == "done":
			commands[last].text += "\n" + code
		default:
			commands = append(commands, printedCommand{text: code})
		}
	}
	require.NotEmpty(t, commands, "the page shows commands in another format")
	return commands
}

// linkedClone returns a folder that looks like a built clone, so that the tour leaves the
// developer's own .local alone.
func linkedClone(t *testing.T, root string) string {
	t.Helper()
	for _, tool := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kubectl"} {
		programs.Path(t, tool) // The tour has no network to fetch them.
	}
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	for _, name := range []string{"Makefile", "VERSION", "cluster", "docs", "scripts", "bin/tools"} {
		require.NoError(t, os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)))
	}
	for _, name := range []string{"keysteward", "keysteward-local"} {
		require.NoError(t, os.Symlink(programs.Path(t, name), filepath.Join(dir, "bin", name)))
	}
	return dir
}

// runInOneShell returns the output of each command. The shell has its own namespaces, so the
// printed ports are free, `kill` reaches only its own processes, and all of them end with it.
func runInOneShell(t *testing.T, dir string, commands []printedCommand) []string {
	t.Helper()
	const separator = "--- end of command ---"
	var script strings.Builder
	for _, command := range commands {
		fmt.Fprintf(&script, "%s\necho %s\n", command.text, separator)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child",
		"bash", "-c", script.String())
	shell.Dir = dir
	shell.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}
	out, err := shell.CombinedOutput()
	t.Logf("the shell printed:\n%s", out)
	outputs := strings.Split(string(out), separator+"\n")
	require.NoError(t, err, commands[min(len(outputs), len(commands))-1].text)
	return outputs
}
