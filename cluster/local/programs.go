package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
)

var errNoProgram = errors.New("unknown program")

// SignalProgram sends a signal to the latest program that [Nodes.Program] started under this name.
// It does nothing if the program has ended.
func (n *Nodes) SignalProgram(name string, sig os.Signal) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range slices.Backward(n.programs) {
		if p.name == name {
			return p.signal(sig)
		}
	}
	return fmt.Errorf("%w %q", errNoProgram, name)
}

// FreePorts reserves ports on loopback for programs, until the nodes are closed.
func (n *Nodes) FreePorts(ctx context.Context, count int) ([]int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := portChooser{reservations: &n.launcher.folder.reservations}
	return c.pickFree(ctx, "port", count)
}

// LogFile returns the path of the log of node i.
func (n *Nodes) LogFile(i int) string { return n.launcher.config.logPath(i) }

// Ended reports whether the process of node i has ended, and how.
func (n *Nodes) Ended(i int) (how string, ended bool) {
	p := n.launcher.nodes.process(i)
	if p == nil || p.running() {
		return "", false
	}
	return p.outcome(), true
}

// DumpedCore reports whether the process of node i has ended with a core dump.
func (n *Nodes) DumpedCore(i int) bool {
	p := n.launcher.nodes.process(i)
	if p == nil || p.running() {
		return false
	}
	status, _ := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	return status.CoreDump()
}
