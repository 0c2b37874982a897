package local

import (
	"context"
	"os"
	"syscall"
	"time"

	"golang.org/x/term"
)

// killAfter is the minimum time between the first stop signal and a second one that kills the
// nodes. A second signal that arrives sooner is ignored, because one Ctrl-C can arrive twice: from
// the terminal and from the calling script.
const killAfter = time.Second

func (l *launcher) handleSignals(
	ctx context.Context, signals <-chan os.Signal, finished <-chan struct{}, cancel context.CancelCauseFunc,
) {
	terminals := terminals()
	var firstSignalAt time.Time
	for {
		var sig os.Signal
		select {
		case <-finished:
			return
		case sig = <-signals:
		}
		switch {
		case sig == syscall.SIGHUP && !hungUp(terminals):
			l.restart(ctx)
		case firstSignalAt.IsZero():
			firstSignalAt = time.Now()
			cancel(errInterrupted)
		case time.Since(firstSignalAt) >= l.killAfter:
			l.nodes.kill()
		}
	}
}

// restart restarts stopped nodes and updates cluster.json.
func (l *launcher) restart(ctx context.Context) {
	started, err := l.nodes.restart(ctx)
	for _, p := range started {
		l.console.printf("%s restarted, PID %d\n", p.name, p.pid())
	}
	if len(started) > 0 {
		if writeErr := l.rewriteClusterFile(); err == nil {
			err = writeErr
		}
	}
	switch {
	case err != nil:
		l.console.printf("SIGHUP: %v\n", err)
	case len(started) == 0:
		l.console.printf("SIGHUP: all nodes are running\n")
	}
}

// terminals returns which of the standard streams are terminals.
func terminals() (list []int) {
	for fd := range 3 {
		if term.IsTerminal(fd) {
			list = append(list, fd)
		}
	}
	return list
}

// hungUp reports whether the terminal was closed. It tells the two meanings of SIGHUP apart: after
// a real hangup the launcher exits, and otherwise the signal asks it to restart stopped nodes.
func hungUp(terminals []int) bool {
	for _, fd := range terminals {
		if !term.IsTerminal(fd) {
			return true
		}
	}
	return false
}
