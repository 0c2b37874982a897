//go:build integration

package scenarios

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// TestReadmeExample runs the README's example with installed programs in an empty folder, and
// compares its output with the page.
func TestReadmeExample(t *testing.T) {
	t.Parallel()
	example := printedCommands(t,
		regexp.MustCompile(`(?s)\n### Kill the leader\n.*?\n#`).FindString(readPage(t, "README.md")))
	start := []printedCommand{
		{text: installed(t)},
		{text: "mkdir empty; cd empty; : >run.log; keysteward-local >run.log 2>&1 &" + awaitSummary},
		{text: "cat run.log", output: []string{"… Its web page is http://127.0.0.1:820…/"}},
		{
			text:   "keysteward-local 2>&1 || true",
			output: []string{"… in use by another keysteward-local (web page: http://…"},
		},
	}
	afterwards := []printedCommand{
		{text: `keysteward cluster status --context local -o json | jq -e ".leader != $leader"`},
		{text: "keysteward-local fund --eth 1", output: []string{"0x… now has 3137.9… ETH"}},
	}

	requirePrinted(t, t.TempDir(), slices.Concat(start, example, afterwards))
}

func TestReadmeInstallsBothPrograms(t *testing.T) {
	t.Parallel()
	line := regexp.MustCompile(`(?m)^    go install (.+)$`).FindStringSubmatch(readPage(t, "README.md"))
	require.NotNil(t, line)
	packages := strings.Fields(strings.ReplaceAll(line[1], "@latest", ""))
	out, err := exec.CommandContext(t.Context(),
		"go", append([]string{"list", "-f", "{{.Name}} {{.Target}}"}, packages...)...).Output()
	require.NoError(t, err)
	require.Regexp(t, `^main .*/keysteward\nmain .*/keysteward-local\n$`, string(out))
}

func TestExampleOfServerHelpStartsANodeThatAcceptsALogin(t *testing.T) {
	t.Parallel()
	keysteward, _ := binaries(t)
	help, err := exec.CommandContext(t.Context(), keysteward, "server", "--help").CombinedOutput()
	require.NoError(t, err)
	example := regexp.MustCompile(`(?s)\nExamples:\n(.*?)\n\n`).FindStringSubmatch(string(help))
	require.NotNil(t, example)

	requirePrinted(t, t.TempDir(), []printedCommand{
		{text: installed(t) + "; export TMPDIR=$PWD"},
		{text: example[1], output: []string{"logged in as me (admin)…"}},
		{text: "keysteward tokens create colleague --role viewer --out colleague"},
	})
}

func TestPackagedManualHasEveryPageAndItsLinks(t *testing.T) {
	t.Parallel()
	root, err := programs.Root()
	require.NoError(t, err)
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), filepath.Join(root, "scripts/release/manual"), dir).CombinedOutput()
	require.NoError(t, err, "%s", out)

	require.FileExists(t, filepath.Join(dir, "docs/runbook.md"))
	pages, err := filepath.Glob(filepath.Join(root, "docs/*/*.md"))
	require.NoError(t, err)
	link := regexp.MustCompile(`\]\(([^)#:\s]+\.(?:md|png))[)#]`)
	for _, page := range append(pages, filepath.Join(root, "README.md"), filepath.Join(root, "docs/README.md")) {
		packaged := filepath.Join(dir, strings.TrimPrefix(page, root))
		for _, m := range link.FindAllStringSubmatch(readText(t, packaged), -1) {
			_, err := os.Stat(filepath.Join(filepath.Dir(packaged), m[1]))
			require.True(t, err == nil || strings.Contains(m[1], "/testdata/"), "%s links to %s", packaged, m[1])
		}
	}
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	root, err := programs.Root()
	require.NoError(t, err)
	return readText(t, filepath.Join(root, path))
}

// installed returns the commands that prepare a shell of runInOneShell, with both programs in its
// PATH.
func installed(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"keysteward", "keysteward-local"} {
		require.NoError(t, os.Symlink(programs.Path(t, name), filepath.Join(dir, name)))
	}
	return strictShell + "\nexport PATH='" + dir + "':$PATH"
}

// requirePrinted runs the commands in one shell, and requires the output that each has declared.
func requirePrinted(t *testing.T, dir string, commands []printedCommand) {
	t.Helper()
	outputs := runInOneShell(t, dir, commands)
	for i, command := range commands {
		require.Regexp(t, command.pattern(), outputs[i], command.text)
	}
}
