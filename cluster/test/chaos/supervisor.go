package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/sleep"
)

const watchGap = 200 * time.Millisecond

// supervisor restarts nodes after unexpected exits, like a service manager.
type supervisor struct {
	cluster  *testCluster
	injector *injector

	mu       sync.Mutex
	ended    []string
	bugFound bool
}

// start supervises the nodes until stop is called.
func (k *supervisor) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { defer close(done); k.supervise(ctx) }()
	return func() { cancel(); <-done }
}

func (k *supervisor) supervise(ctx context.Context) {
	before := make([]int, k.cluster.count) // PIDs of reported processes
	for sleep.For(ctx, watchGap) == nil {
		for i := range k.cluster.count {
			pid := k.cluster.Nodes.PID(i)
			how, ended := k.cluster.Nodes.Ended(i)
			// Compare the PID again: since the check above, a fault may have been healed and have
			// restarted the node.
			if !ended || k.injector.hasFault(i) || k.cluster.Nodes.PID(i) != pid {
				continue
			}
			if before[i] != pid {
				before[i] = pid
				k.report(i, how)
			}
			_ = k.cluster.Nodes.StartNode(ctx, i)
		}
	}
}

func (k *supervisor) report(i int, how string) {
	name := faults.NodeName(i)
	k.injector.log("%s stopped unexpectedly (%s): restarting", name, how)
	k.mu.Lock()
	defer k.mu.Unlock()
	reason := lastError(k.cluster.Nodes.LogTail(name))
	k.bugFound = k.bugFound || matchesErrorPattern(reason)
	k.ended = append(k.ended, fmt.Sprintf("%s: %s: %s", name, how, reason))
}

// detectedBug reports whether a node stopped because it detected a bug. Such a node stops again
// after each restart.
func (k *supervisor) detectedBug() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bugFound
}

// exits returns all unexpected exits.
func (k *supervisor) exits() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ended
}

// lastError returns the last line of a log that reports an error.
func lastError(tail string) string {
	last := ""
	for line := range strings.Lines(tail) {
		line = strings.TrimSpace(line) // LogTail indents lines
		isLogged := strings.Contains(line, "level=ERROR") || strings.Contains(line, "panic:")
		isPrinted := strings.HasPrefix(line, "keysteward") || strings.HasPrefix(line, "Error")
		if isLogged || isPrinted {
			last = line
		}
	}
	return last
}

// matchesErrorPattern reports whether a log message matches errorPatterns.
func matchesErrorPattern(line string) bool {
	return slices.ContainsFunc(errorPatterns, func(w string) bool { return strings.Contains(line, w) })
}
