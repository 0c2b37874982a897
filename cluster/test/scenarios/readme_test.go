//go:build integration

package scenarios

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// TestReadmeExample runs the README's example after `make run`, and compares its output with the page.
func TestReadmeExample(t *testing.T) {
	t.Parallel()
	root, err := programs.Root()
	require.NoError(t, err)
	page := readText(t, filepath.Join(root, "README.md"))
	example := printedCommands(t, regexp.MustCompile(`(?s)\n### Kill the leader\n.*?\n#`).FindString(page))
	leaderChanged := printedCommand{text: `keysteward cluster status --context local -o json | jq -e ".leader != $leader"`}
	commands := slices.Concat([]printedCommand{{text: firstTerminal}}, example, []printedCommand{leaderChanged})

	outputs := runInOneShell(t, linkedClone(t, root), commands)

	for i, command := range commands {
		require.Regexp(t, command.pattern(), outputs[i], command.text)
	}
}
