//go:build integration

package scenarios

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// runbook has the commands in the indented blocks of docs/runbook.md and of the pages on
// operations, machines and restores, by section. It records which ones ran, so that tests can
// require all of them.
type runbook struct {
	commands map[string][]string
	ran      map[string]bool
}

// commandLine matches a shell command in an indented block.
var commandLine = regexp.MustCompile(`^ {4,}((?:keysteward|curl|kubectl|for|sed|export|kill) .*)$`)

func readRunbook(t *testing.T) *runbook {
	t.Helper()
	b := &runbook{commands: map[string][]string{}, ran: map[string]bool{}}
	b.read(t, "docs/runbook.md")
	b.read(t, "docs/operate/operations.md")
	b.read(t, "docs/operate/machines.md")
	b.read(t, "docs/operate/restores.md")
	return b
}

// read adds the commands of a page; its path starts at the repository's root.
func (b *runbook) read(t *testing.T, page string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", page))
	require.NoError(t, err)
	section := ""
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
		line = strings.TrimRight(line, "\n")
		if title := strings.TrimLeft(line, "#"); title != line {
			section = strings.TrimSpace(title)
		} else if m := commandLine.FindStringSubmatch(line); m != nil {
			command, _, _ := strings.Cut(m[1], "  #") // a comment, after at least two blanks
			b.commands[section] = append(b.commands[section], strings.TrimSpace(command))
		}
	}
}

// take returns the command of a section that starts with begins, and counts it as run. fill has
// pairs of placeholders and their values.
func (b *runbook) take(t *testing.T, section, begins string, fill ...string) string {
	t.Helper()
	var found string
	for _, command := range b.commands[section] {
		if strings.HasPrefix(command, begins) && (found == "" || command == begins) {
			found = command
		}
	}
	require.NotEmpty(t, found, "the runbook has no command %q under %q", begins, section)
	b.ran[section+found] = true
	for i := 0; i < len(fill); i += 2 {
		require.Contains(t, found, fill[i], "the command has no such placeholder")
	}
	return strings.NewReplacer(fill...).Replace(found)
}

// run runs the command that take returns in a shell.
func (b *runbook) run(t *testing.T, l *launcher, section, begins string, fill ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", b.take(t, section, begins, fill...))
	cmd.Dir = l.Path()
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(l.Binary())+string(filepath.ListSeparator)+os.Getenv("PATH"),
		"KEYSTEWARD_SERVER="+strings.Join(l.APIs(), ","), "KEYSTEWARD_TOKEN_FILE="+l.AdminToken())
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustRun is run for a command that must succeed.
func (b *runbook) mustRun(t *testing.T, l *launcher, section, begins string, fill ...string) string {
	t.Helper()
	out, err := b.run(t, l, section, begins, fill...)
	require.NoError(t, err, "%s\n%s", begins, out)
	return out
}

// requireAllRun requires that every command of these sections was run.
func (b *runbook) requireAllRun(t *testing.T, sections ...string) {
	t.Helper()
	for _, section := range sections {
		require.NotEmpty(t, b.commands[section], section)
		for _, command := range b.commands[section] {
			require.True(t, b.ran[section+command],
				"section %q has a command that this test does not run: %s", section, command)
		}
	}
}
