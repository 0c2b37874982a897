//go:build integration

package server

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
)

func TestSealIDOfTPM(t *testing.T) {
	t.Parallel()
	folder, err := os.MkdirTemp("", "ks") //nolint:usetesting // t.TempDir is too long for a socket
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	file := filepath.Join(folder, "kek")
	socket := filepath.Join(folder, "tpm")
	require.NoError(t, os.WriteFile(file, bytes.Repeat([]byte("ab"), 32), 0o600))
	tpm := exec.CommandContext(t.Context(), "swtpm", "socket", "--tpm2", "--tpmstate", "dir="+folder,
		"--server", "type=unixio,path="+socket, "--flags", "not-need-init,startup-clear")
	require.NoError(t, tpm.Start(), "this test needs swtpm: scripts/apt-install swtpm swtpm")
	t.Cleanup(func() { _ = tpm.Process.Kill(); _ = tpm.Wait() })
	var code int
	var out, errs string
	require.Eventually(t, func() bool { // the TPM needs a moment to listen
		code, out, errs = sealID(t, "--seal", "file:"+file, "--seal", "tpm:unix:"+socket)
		return code == cli.ExitOK
	}, 20*time.Second, 5*time.Millisecond)
	require.Empty(t, errs)
	require.Regexp(t, `^file:[0-9a-f]{16}\ntpm:[0-9a-f]{64}\n$`, out)
}
