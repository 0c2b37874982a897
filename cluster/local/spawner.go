package local

import (
	"os/exec"
	"runtime"
)

// spawner starts all child processes from one permanent thread. The kernel sends a child its
// parent-death signal when the thread that created the child ends, and the Go runtime can end
// ordinary threads at any time.
type spawner struct {
	work chan func()
	done chan struct{}
}

func newSpawner() *spawner {
	s := &spawner{work: make(chan func()), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		// The thread is never unlocked, so it ends together with this goroutine.
		runtime.LockOSThread()
		for f := range s.work {
			f()
		}
	}()
	return s
}

func (s *spawner) start(cmd *exec.Cmd) error {
	result := make(chan error)
	s.work <- func() { result <- cmd.Start() }
	return <-result
}

// close ends the thread. On Linux this kills all remaining children.
func (s *spawner) close() {
	close(s.work)
	<-s.done
}
