//go:build integration

package scenarios

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each command and each pod's proxy initializes all packages of the program, also those that only a
// server needs.
func TestPackagesAllocateLittleAtStartup(t *testing.T) {
	t.Parallel()
	const maxBytes = 2 << 20
	keysteward, _ := binaries(t)
	cmd := exec.CommandContext(t.Context(), keysteward, "version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)

	packages := regexp.MustCompile(`(?m)^init (\S+) .* (\d+) bytes,`).FindAllStringSubmatch(string(out), -1)
	require.NotEmpty(t, packages, "%s", out)
	for _, p := range packages {
		allocated, err := strconv.Atoi(p[2])
		require.NoError(t, err)
		require.Less(t, allocated, maxBytes,
			"bytes for the variables of %s: make them smaller, or create them on first use", p[1])
	}
}
