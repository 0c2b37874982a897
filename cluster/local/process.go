package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// killDelay is the time between SIGTERM and SIGKILL.
const killDelay = 5 * time.Second

// process is a running or ended child process.
type process struct {
	name string
	cmd  *exec.Cmd
	// done is closed once the process has ended and was waited for.
	done chan struct{}
}

// childEnvironment returns the environment without the KEYSTEWARD_ variables, which child processes
// would read as flags.
func childEnvironment() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(entry, "KEYSTEWARD_")
	})
}

// childCommand prepares a child in a process group of its own. Ctrl-C in a terminal then reaches
// only the launcher, which controls the order of shutdown.
func childCommand(ctx context.Context, binary string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...) //nolint:gosec // our own binary and arguments
	cmd.Env = childEnvironment()
	cmd.SysProcAttr = childAttributes()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = killDelay
	return cmd
}

// startProcess starts a child process with the additional environment variables env. The child's
// output goes to log.
func startProcess(
	ctx context.Context, s *spawner, name, binary string, args, env []string, log *os.File,
) (*process, error) {
	// The process must keep running after ctx ends.
	p := &process{name: name, cmd: childCommand(context.WithoutCancel(ctx), binary, args), done: make(chan struct{})}
	p.cmd.Env = append(p.cmd.Env, env...)
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	if err := s.start(p.cmd); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() {
		defer close(p.done)
		// The outcome is read from cmd.ProcessState later.
		_ = p.cmd.Wait()
	}()
	return p, nil
}

// runCommand runs a child process until it exits or ctx ends.
func runCommand(ctx context.Context, s *spawner, binary string, args []string, stdout, stderr io.Writer) error {
	cmd := childCommand(ctx, binary, args)
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	name := "keysteward " + args[0]
	if err := s.start(cmd); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	err := cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && cmd.ProcessState != nil:
		return fmt.Errorf("%s: %s", name, describeExit(cmd.ProcessState))
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// running is false once the process has ended and was waited for.
func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// signal sends a signal to the process. It is not an error if the process has ended.
func (p *process) signal(sig os.Signal) error {
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %s: %w", p.name, err)
	}
	return nil
}

func (p *process) outcome() string { return describeExit(p.cmd.ProcessState) }

func describeExit(state *os.ProcessState) string {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return "killed by " + signalName(status.Signal())
	}
	return fmt.Sprintf("exit code %d", state.ExitCode())
}

// signalName returns the name that kill(1) takes.
func signalName(sig syscall.Signal) string {
	switch sig {
	case syscall.SIGKILL:
		return "SIGKILL"
	case syscall.SIGTERM:
		return "SIGTERM"
	case syscall.SIGINT:
		return "SIGINT"
	case syscall.SIGSEGV:
		return "SIGSEGV"
	case syscall.SIGABRT:
		return "SIGABRT"
	default:
		return "signal " + sig.String()
	}
}
