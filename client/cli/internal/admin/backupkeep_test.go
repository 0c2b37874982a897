package admin

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBackupDoesNotReplaceALinkToStandardOutput(t *testing.T) {
	t.Parallel()
	stdout, err := os.CreateTemp(t.TempDir(), "stdout")
	require.NoError(t, err)
	t.Cleanup(func() { _ = stdout.Close() })
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(stdout.Name(), link))
	require.ErrorContains(t, checkBackupDestination(link, stdout), "- for standard output")
	require.NoError(t, checkBackupDestination(link, io.Discard))
}
