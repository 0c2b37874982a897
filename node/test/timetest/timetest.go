// Package timetest runs tests in virtual time, also under the race detector.
//
// The runtime of Go 1.26 has one race context for all timers of a [synctest] bubble, but fires a
// timer that is already due on the thread that reads or sets it. If two threads do that at once,
// the race detector crashes: with SIGSEGV, or with "ThreadSanitizer: CHECK failed". That cannot
// happen on one processor.
//
// Once TestTimersThatAreDueTogether passes under -race with [synctest.Test], this package is no
// longer needed.
package timetest

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Run is [synctest.Test]. Under the race detector, the process uses one processor while any such
// test runs. At other times it keeps all of them, because the detector finds more races among
// goroutines that run in parallel.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if raceDetector {
		oneProcessor.hold()
		defer oneProcessor.release()
	}
	synctest.Test(t, test)
}

var oneProcessor processorLimit

// processorLimit keeps GOMAXPROCS at 1 while it has holders.
type processorLimit struct {
	mu       sync.Mutex
	holders  int
	previous int
}

func (l *processorLimit) hold() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holders == 0 {
		l.previous = runtime.GOMAXPROCS(1)
	}
	l.holders++
}

func (l *processorLimit) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holders--
	if l.holders == 0 {
		runtime.GOMAXPROCS(l.previous)
	}
}
