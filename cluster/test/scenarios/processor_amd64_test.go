//go:build integration

package scenarios

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// QEMU emulates the processor.
func TestProgramsRunOnAProcessorWithoutADX(t *testing.T) {
	t.Parallel()
	keysteward, launcher := binaries(t)
	for _, program := range []string{keysteward, launcher} {
		out, err := exec.CommandContext(t.Context(), "qemu-x86_64", "-cpu", "Haswell", program, "--help").
			CombinedOutput()
		require.NoError(t, err, "%s: %s", program, out)
	}
}
