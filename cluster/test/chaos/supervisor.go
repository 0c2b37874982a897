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
func (sup *supervisor) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { defer close(done); sup.supervise(ctx) }()
	return func() { cancel(); <-done }
}

func (sup *supervisor) supervise(ctx context.Context) {
	before := make([]int, sup.cluster.count) // PIDs of reported processes
	for sleep.For(ctx, watchGap) == nil {
		for i := range sup.cluster.count {
			pid := sup.cluster.Nodes.PID(i)
			how, ended := sup.cluster.Nodes.Ended(i)
			// Compare the PID again: since the check above, a fault may have been healed and have
			// restarted the node.
			if !ended || sup.injector.hasFault(i) || sup.cluster.Nodes.PID(i) != pid {
				continue
			}
			if before[i] != pid {
				before[i] = pid
				sup.report(i, how)
			}
			_ = sup.cluster.Nodes.StartNode(ctx, i)
		}
	}
}

func (sup *supervisor) report(i int, how string) {
	name := faults.NodeName(i)
	sup.injector.log("%s stopped unexpectedly (%s): restarting", name, how)
	sup.mu.Lock()
	defer sup.mu.Unlock()
	reason := lastError(sup.cluster.Nodes.LogTail(name))
	sup.bugFound = sup.bugFound || matchesErrorPattern(reason)
	sup.ended = append(sup.ended, fmt.Sprintf("%s: %s: %s", name, how, reason))
}

// detectedBug reports whether a node stopped because it detected a bug. Such a node stops again
// after each restart.
func (sup *supervisor) detectedBug() bool {
	sup.mu.Lock()
	defer sup.mu.Unlock()
	return sup.bugFound
}

// exits returns all unexpected exits.
func (sup *supervisor) exits() []string {
	sup.mu.Lock()
	defer sup.mu.Unlock()
	return sup.ended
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
