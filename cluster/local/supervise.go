package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// stopTimeout is how long nodes can take to transfer leadership and stop before they are killed.
const stopTimeout = 15 * time.Second

// supervisor runs the processes of the nodes. The caller must close it.
type supervisor struct {
	spawner *spawner
	binary  string
	config  *clusterConfig
	// onUnexpectedExit is called after each unexpected exit.
	onUnexpectedExit func(*process)
	// grace is the time between SIGTERM and SIGKILL.
	grace time.Duration

	mu sync.Mutex
	// nodes has the latest process of each node. An element is nil before the node's first start.
	nodes    []*process
	stopping bool
	// unexpectedExits counts the nodes' exits before the shutdown began.
	unexpectedExits int
	watchers        sync.WaitGroup
}

func newSupervisor(spawner *spawner, binary string, cfg *clusterConfig, onUnexpectedExit func(*process)) *supervisor {
	return &supervisor{
		spawner: spawner, binary: binary, config: cfg, onUnexpectedExit: onUnexpectedExit, grace: stopTimeout,
		nodes: make([]*process, len(cfg.ports.API)),
	}
}

// start starts all nodes that were never started.
func (v *supervisor) start(ctx context.Context) error {
	_, err := v.startEach(ctx, func(p *process) bool { return p == nil })
	return err
}

// setBinary sets the program for later starts.
func (v *supervisor) setBinary(binary string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.binary = binary
}

// restart restarts all stopped nodes.
func (v *supervisor) restart(ctx context.Context) (started []*process, err error) {
	return v.startEach(ctx, func(p *process) bool { return p != nil && !p.running() })
}

// startOne starts a node unless it is running.
func (v *supervisor) startOne(ctx context.Context, i int) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.stopping || (v.nodes[i] != nil && v.nodes[i].running()) {
		return nil
	}
	return v.startNode(ctx, i)
}

func (v *supervisor) startEach(ctx context.Context, wanted func(last *process) bool) (started []*process, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.nodes {
		if v.stopping || !wanted(v.nodes[i]) {
			continue
		}
		if err := v.startNode(ctx, i); err != nil {
			return started, err
		}
		started = append(started, v.nodes[i])
	}
	return started, nil
}

func (v *supervisor) startNode(ctx context.Context, i int) error {
	if err := os.MkdirAll(v.config.folder.pathTo(nodeName(i)), folderMode); err != nil {
		return fmt.Errorf("folder of %s: %w", nodeName(i), err)
	}
	log, err := openLog(v.config.logPath(i))
	if err != nil {
		return err
	}
	// Closing the log here is safe, because the child process has its own descriptor.
	defer log.Close()
	p, err := startProcess(ctx, v.spawner, nodeName(i), v.binary, v.config.serverArgs(i), v.config.Env, log)
	if err != nil {
		return err
	}
	v.nodes[i] = p
	v.watchers.Go(func() {
		<-p.done
		v.mu.Lock()
		unexpected := !v.stopping
		if unexpected {
			v.unexpectedExits++
		}
		v.mu.Unlock()
		if unexpected {
			v.onUnexpectedExit(p)
		}
	})
	return nil
}

// process returns the latest process of the node.
func (v *supervisor) process(i int) *process {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.nodes[i]
}

// firstStopped returns the index of a stopped node, or -1 if all nodes are running.
func (v *supervisor) firstStopped() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.IndexFunc(v.nodes, func(p *process) bool { return !p.running() })
}

// unexpectedExitCount returns the number of unexpected exits.
func (v *supervisor) unexpectedExitCount() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.unexpectedExits
}

func (v *supervisor) kill() {
	for _, p := range v.beginShutdown() {
		// An error means that the process has already ended.
		_ = p.signal(syscall.SIGKILL)
	}
}

// close stops all nodes. If a node takes too long, close kills it and names it in the error.
func (v *supervisor) close() error {
	var failures []error
	nodes := v.beginShutdown()
	for _, p := range nodes {
		failures = append(failures, p.signal(syscall.SIGTERM))
	}
	deadline := time.NewTimer(v.grace)
	defer deadline.Stop()
	timedOut := false
	for _, p := range nodes {
		if !timedOut {
			select {
			case <-p.done:
				continue
			case <-deadline.C:
				timedOut = true
			}
		}
		if p.running() {
			failures = append(failures, fmt.Errorf("%s did not stop within %v and was killed", p.name, v.grace),
				p.signal(syscall.SIGKILL))
		}
	}
	for _, p := range nodes {
		<-p.done
	}
	v.watchers.Wait()
	return errors.Join(failures...)
}

// beginShutdown prevents further starts and returns all processes.
func (v *supervisor) beginShutdown() []*process {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.stopping = true
	var started []*process
	for _, p := range v.nodes {
		if p != nil {
			started = append(started, p)
		}
	}
	return started
}
