package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A priority cannot be raised again, so the test runs itself in a process of its own.
func TestEveryThreadOfABuilderHasTheLowestPriority(t *testing.T) {
	t.Parallel()
	const inChild = "TEST_LOWERS_PRIORITY"
	if os.Getenv(inChild) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	require.NoError(t, lowerPriority())
	threads, err := filepath.Glob("/proc/self/task/*/stat")
	require.NoError(t, err)
	require.Greater(t, len(threads), 1)
	for _, name := range threads {
		stat, err := os.ReadFile(name)
		require.NoError(t, err)
		const niceAfterName = 16
		_, afterName, _ := strings.Cut(string(stat), ") ")
		require.Equal(t, "19", strings.Fields(afterName)[niceAfterName], name)
	}
}
