package reload

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	checkWait = 200 * time.Millisecond
	// hangsAfter is the duration after which a check counts as hanging.
	hangsAfter = 5 * time.Second
)

var hanging atomic.Int64

// Hanging returns how many checks in this process wait for a file system that does not answer.
func Hanging() int64 { return hanging.Load() }

// Checker runs checks of files in the background, one at a time. A system call cannot be
// interrupted, so a file system that hangs would otherwise stop every request and handshake that
// uses the files.
type Checker struct {
	// What describes the files in log messages.
	What string
	Log  *slog.Logger
	// Due reports whether a check must start, and Check performs it. They are never called
	// concurrently. Due must not block.
	Due   func() bool
	Check func()
	// Wait limits how long Refresh waits for a check, counted from the start of the check. 0 means
	// 200 milliseconds.
	Wait time.Duration

	mu sync.Mutex
	// done is closed when the running check ends. It is nil if no check runs.
	done  chan struct{}
	began time.Time
}

// Refresh starts a check if one is due. It then waits until the running check has finished or has
// run for c.Wait.
func (c *Checker) Refresh() {
	done, wait := c.start()
	if wait <= 0 {
		return
	}
	select {
	case <-done:
	case <-time.After(wait):
	}
}

// start begins a check if one is due and none is running. It returns a channel that is closed when
// the running check ends, and how long the caller should wait for that.
func (c *Checker) start() (done <-chan struct{}, wait time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		if !c.Due() {
			return nil, 0
		}
		c.done = make(chan struct{})
		c.began = time.Now()
		go c.run()
	}
	return c.done, cmp.Or(c.Wait, checkWait) - time.Since(c.began)
}

func (c *Checker) run() {
	reported := make(chan struct{})
	report := time.AfterFunc(hangsAfter, func() {
		defer close(reported)
		hanging.Add(1)
		c.Log.Error("file system does not answer: previous version stays in use", "what", c.What)
	})
	c.Check()
	if !report.Stop() {
		<-reported
		hanging.Add(-1)
		c.Log.Info("file system answers again", "what", c.What)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.done)
	c.done = nil
}
