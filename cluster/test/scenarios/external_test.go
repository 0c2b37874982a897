//go:build integration

package scenarios

import (
	"crypto/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// externalProgram is a program that nodes use, such as a TPM or a KMS plugin. Tests kill and
// restart it. It listens on a socket.
type externalProgram struct {
	t      *testing.T
	folder string
	args   []string
	cmd    *exec.Cmd
}

// startExternal starts a program. Its folder has a short path, because paths of sockets are
// limited to about 100 characters.
func startExternal(t *testing.T, args func(folder, socket string) []string) *externalProgram {
	t.Helper()
	folder, err := os.MkdirTemp("", "ks") //nolint:usetesting // t.TempDir is too long
	require.NoError(t, err)
	b := &externalProgram{t: t, folder: folder}
	b.args = args(folder, b.socket())
	t.Cleanup(func() {
		b.kill()
		_ = os.RemoveAll(folder)
	})
	b.start()
	return b
}

func (b *externalProgram) socket() string { return filepath.Join(b.folder, "socket") }

// start starts the program and waits until it listens.
func (b *externalProgram) start() {
	b.t.Helper()
	_ = os.Remove(b.socket()) // a killed process leaves its socket
	b.cmd = exec.Command(b.args[0], b.args[1:]...)
	b.cmd.Stderr = b.t.Output()
	require.NoError(b.t, b.cmd.Start())
	require.Eventually(b.t, func() bool {
		conn, err := new(net.Dialer).DialContext(b.t.Context(), "unix", b.socket())
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}, patience, 5*time.Millisecond, "%s does not listen", b.args[0])
}

func (b *externalProgram) kill() {
	if b.cmd == nil || b.cmd.ProcessState != nil {
		return
	}
	_ = b.cmd.Process.Kill()
	_ = b.cmd.Wait()
}

// newSoftTPM runs swtpm. Its state survives a restart.
func newSoftTPM(t *testing.T) *externalProgram {
	t.Helper()
	swtpm, err := exec.LookPath("swtpm")
	require.NoError(t, err, "the tests of TPMs need swtpm: scripts/apt-install swtpm swtpm")
	return startExternal(t, func(folder, socket string) []string {
		return []string{
			swtpm, "socket", "--tpm2", "--tpmstate", "dir=" + folder,
			"--server", "type=unixio,path=" + socket, "--flags", "not-need-init,startup-clear",
		}
	})
}

// newKMS runs a KMS v2 plugin (k8s.io/kms/pkg/service) with its key in a file.
func newKMS(t *testing.T) (plugin *externalProgram, key []byte) {
	t.Helper()
	key = make([]byte, 32)
	_, _ = rand.Read(key)
	return startExternal(t, func(folder, socket string) []string {
		file := filepath.Join(folder, "key")
		require.NoError(t, os.WriteFile(file, key, 0o600))
		return []string{os.Args[0], "kms", socket, file}
	}), key
}
