package seal

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// soon is the maximum wait for another process.
const soon = 20 * time.Second

// shortDir returns a folder with a short path, because the path of a socket is limited to 107
// bytes.
func shortDir(t testing.TB) string {
	t.Helper()
	folder, err := os.MkdirTemp("", "ks") //nolint:usetesting // t.TempDir is too long
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	return folder
}

// process is a program that the test started.
type process struct {
	t   testing.TB
	cmd *exec.Cmd
}

// start runs the command until the socket answers.
func start(t testing.TB, socket string, cmd *exec.Cmd) *process {
	t.Helper()
	cmd.Stdout = t.Output()
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	p := &process{t: t, cmd: cmd}
	t.Cleanup(p.kill)
	require.Eventually(t, func() bool {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}, soon, 5*time.Millisecond, "%s does not listen", filepath.Base(cmd.Path))
	return p
}

func (p *process) kill() {
	if p.cmd.ProcessState != nil {
		return
	}
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Process.Signal(s))
}

func parsed(t testing.TB, description string) KEK {
	t.Helper()
	kek, err := ParseKEK(description)
	require.NoError(t, err)
	return kek
}

func identityOf(t *testing.T, kek KEK) Identity {
	t.Helper()
	identity, err := kek.Identify(t.Context(), testCluster)
	require.NoError(t, err)
	return identity
}
