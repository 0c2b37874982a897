//go:build broken

package brokenbuild

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Tests is a test binary that contains all builds of a [Set].
type Tests struct{ path string }

// CompileTests compiles the untagged tests of the package in the working directory.
func (set Set) CompileTests(t *testing.T) Tests {
	t.Helper()
	dir := t.TempDir()
	overlay, err := set.WriteOverlay(dir)
	require.NoError(t, err)
	path := filepath.Join(dir, "broken.test")
	//nolint:gosec // our own files
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-c", "-overlay", overlay, "-o", path)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return Tests{path}
}

// Run runs one build on one processor. It returns the output if the tests fail, and "" if they
// pass.
func (b Tests) Run(t *testing.T, build string, args ...string) (failure string) {
	t.Helper()
	//nolint:gosec // our own program
	cmd := exec.CommandContext(t.Context(), b.path, append([]string{"-test.timeout=10m"}, args...)...)
	cmd.Env = append(cmd.Environ(), Variable+"="+build, "GOMAXPROCS=1")
	out, err := cmd.CombinedOutput()
	require.NotContains(t, string(out), "no tests to run")
	if err != nil {
		return string(out) + err.Error()
	}
	return ""
}

// RequireIntactPasses is the control: it shows that a failure comes from an edit, and not from the
// overlay or the arguments.
func (b Tests) RequireIntactPasses(t *testing.T, args ...string) {
	t.Helper()
	require.Empty(t, b.Run(t, "", args...), "the tests fail without any edit")
}
