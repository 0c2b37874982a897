//go:build e2e

package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// manualReader follows the documentation in a folder of their own, which has the program and the
// charts.
type manualReader struct {
	*kubeCluster

	dir string
	// last is the last command with its output.
	last atomic.Value
}

func newManualReader(t *testing.T, s *kubeCluster) *manualReader {
	t.Helper()
	r := &manualReader{kubeCluster: s, dir: t.TempDir()}
	require.NoError(t, os.Symlink(r.program(), filepath.Join(r.dir, "keysteward")))
	for _, chart := range []string{"cluster/deploy/chart", "cluster/deploy/validators"} {
		require.NoError(t, os.CopyFS(filepath.Join(r.dir, chart), os.DirFS(filepath.Join(r.root, chart))))
	}
	return r
}

func (r *manualReader) logFailure(t *testing.T) {
	t.Helper()
	if t.Failed() {
		r.logState(t)
		t.Logf("the reader's last command: %s", r.last.Load())
	}
}

// commandsIn returns the indented commands of a text. A line that ends with && continues on the
// next one.
func commandsIn(text string) (commands []string) {
	for _, match := range regexp.MustCompile(`(?m)^ {4}((?:.*&&\n)*.+)$`).FindAllStringSubmatch(text, -1) {
		commands = append(commands, match[1])
	}
	return commands
}

// recipe returns the commands between a heading of a page and the next heading.
func (r *manualReader) recipe(t *testing.T, page, heading string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(r.root, "docs", page))
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n#")
	commands := commandsIn(section)
	require.NotEmpty(t, commands, "%s has no commands under %q", page, heading)
	return commands
}

func (r *manualReader) tryCommand(t *testing.T, command string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*commandTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", "umask 022; "+command)
	cmd.WaitDelay = 5 * time.Second
	cmd.Dir = r.dir
	cmd.Env = []string{
		"HOME=" + r.dir, "KUBECONFIG=" + filepath.Join(r.kubeCluster.dir, "kubeconfig"),
		"PATH=" + strings.Join([]string{r.dir, filepath.Join(r.root, "bin/tools"), os.Getenv("PATH")}, ":"),
	}
	out, err := cmd.CombinedOutput()
	r.last.Store(command + "\n" + string(out))
	return string(out), err
}

// mustRun requires that each command succeeds, and returns the output of all.
func (r *manualReader) mustRun(t *testing.T, commands ...string) string {
	t.Helper()
	var all strings.Builder
	for _, command := range commands {
		out, err := r.tryCommand(t, command)
		require.NoError(t, err, "%s\n%s", command, out)
		t.Logf("$ %s\n%s", command, out)
		all.WriteString(out)
	}
	return all.String()
}
