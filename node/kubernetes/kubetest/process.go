package kubetest

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

type process struct {
	name string
	log  string
	cmd  *exec.Cmd
	done chan struct{}
	err  error // set once done is closed
	once sync.Once
}

// start builds the program if necessary, and runs it in dir until the test ends.
func start(t testing.TB, dir, name string, args ...string) *process {
	t.Helper()
	out, err := os.CreateTemp(dir, name+"-*.log")
	require.NoError(t, err)
	defer func() { _ = out.Close() }()
	p := &process{name: name, log: out.Name(), done: make(chan struct{})}
	p.cmd = exec.Command(programs.Path(t, name), args...) //nolint:gosec,noctx // it is stopped, not killed
	p.cmd.Dir = dir
	p.cmd.Stdout = out
	p.cmd.Stderr = out
	p.cmd.SysProcAttr = dieWithParent()
	started := make(chan error)
	go p.run(started)
	require.NoError(t, <-started)
	t.Cleanup(p.kill)
	return p
}

// run starts the process and waits for it on one thread. That thread must outlive the process (see
// dieWithParent).
func (p *process) run(started chan<- error) {
	runtime.LockOSThread() // The thread is never unlocked, so it ends with the goroutine.
	defer close(p.done)
	err := p.cmd.Start()
	started <- err
	if err == nil {
		p.err = p.cmd.Wait()
	}
}

// await waits until works returns true. It fails the test if the process exits first.
func (p *process) await(t testing.TB, works func() bool) {
	t.Helper()
	require.Eventually(t, func() bool { return p.ended() != nil || works() },
		startTimeout, 20*time.Millisecond, "%s does not work: %s", p.name, p.log)
	require.NoError(t, p.ended())
}

// ended returns why the process exited, or nil while it runs.
func (p *process) ended() error {
	select {
	case <-p.done:
		text, _ := os.ReadFile(p.log)
		return fmt.Errorf("%s ended: %w\n%s", p.name, p.err, text)
	default:
		return nil
	}
}

// stop sends SIGTERM to the process, and kills it if it has not exited after a second.
func (p *process) stop() {
	p.once.Do(func() {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
		late := time.AfterFunc(time.Second, func() { _ = p.cmd.Process.Kill() })
		defer late.Stop()
		<-p.done
	})
}

// kill ends the process at once. That is enough at the end of a test, which needs no data
// afterwards.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.done
}
