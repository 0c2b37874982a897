// Package wallclock compares the wall clocks of the voters.
package wallclock

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// Tolerance is how far two clocks may differ and still agree. Readings are only exact to a
	// second.
	Tolerance = 3 * time.Second
	// acceptJumpAfter is how long a node ignores a sudden jump of its own wall clock. If the
	// majority's clocks confirm the new time, the node accepts it at once.
	acceptJumpAfter = 5 * time.Minute
	// readClocksEvery is the normal interval for polling the other voters' clocks. The shorter
	// readClocksAtStart applies after startup, until a majority has answered.
	readClocksEvery   = time.Second
	readClocksAtStart = 50 * time.Millisecond
)

var errNotCompared = errors.New("this node has not yet compared its clock with a majority of the voters")

// Clock gives the time on which the voters agree, and tolerates one wrong wall clock in the
// cluster. A wrong clock must not stop the signing. Nor may it give a signature or a proof of
// termination a timestamp far in the future, because slashing protection would then block the key
// until that time.
//
// The time is the median of the voters' wall clocks, and advances with this node's monotonic clock.
// These rules apply:
//
//  1. With an even number of clocks, the median is the earlier of the middle two, because an early
//     time only delays duties.
//  2. A voter that stops answering keeps its last reading, so a jump while another node is down is
//     still outvoted.
//  3. This node's own vote ignores a jump for acceptJumpAfter. That protects a cluster with a
//     single node.
//
// [Clock.Outvoted] needs more evidence than the median. Otherwise leadership could move from a node
// with a correct clock to a node whose clock is behind. So a majority must agree on the time. If no
// majority does, a confirmed clock decides. A clock is confirmed if a majority agreed with it
// earlier, and it has not jumped since.
//
// A clock is stored as its origin: the time that it would have shown when this process started.
type Clock struct {
	// wall reads this node's wall clock. The function read fetches the wall clocks of the other
	// voters.
	wall    func() time.Time
	read    func(context.Context) []reading
	log     *slog.Logger
	started time.Time
	// origin is the start time of this process according to the median of the voters' clocks, in
	// Unix nanoseconds. The current time is origin plus the monotonic time since then.
	origin atomic.Int64
	// known is closed once the clocks of a majority of the voters have been read.
	known   chan struct{}
	verdict atomic.Pointer[verdict]
	running atomic.Bool

	// steady is this node's own input to the median: its wall clock, with recent jumps ignored.
	// Like origin, it is expressed as the start time of this process. steadyAt is when the wall
	// clock last agreed with steady. Only the method Run uses these and the following fields.
	steady, steadyAt time.Time
	others           map[string]vote
	wrong            bool
}

// reading is one sample of a voter's wall clock: voterTime is the voter's time, and at is this
// node's monotonic time at that moment. Both are zero if the voter did not answer.
type reading struct {
	voter         string
	voterTime, at time.Time
	confirmed     bool
}

func newClock(wall func() time.Time, read func(context.Context) []reading, log *slog.Logger) *Clock {
	c := &Clock{wall: wall, read: read, log: log, started: time.Now(), known: make(chan struct{})}
	c.steady = c.originOf(wall(), c.started)
	c.steadyAt = c.started
	c.verdict.Store(&verdict{})
	c.origin.Store(c.steady.UnixNano())
	return c
}

// originOf converts a clock reading to the time that the same clock would have shown when this
// process started. It strips Go's monotonic reading, which would hide a jump of the wall clock from
// comparisons.
func (c *Clock) originOf(showed, at time.Time) time.Time {
	return showed.Round(0).Add(-at.Sub(c.started))
}

// Now returns the time on which the voters agree.
func (c *Clock) Now() time.Time { return time.Unix(0, c.origin.Load()).Add(time.Since(c.started)) }

// Offset returns how far this node's wall clock is ahead of [Clock.Now].
func (c *Clock) Offset() time.Duration { return c.offsetFrom(time.Unix(0, c.origin.Load())) }

// offsetFrom returns how far this node's wall clock is ahead of the clock with the given origin. It
// reads that clock both before and after the wall clock. Otherwise a pause of the process between
// two readings would look like an offset.
func (c *Clock) offsetFrom(origin time.Time) time.Duration {
	before := origin.Add(time.Since(c.started))
	wall := c.wall()
	after := origin.Add(time.Since(c.started))
	return max(wall.Sub(after), min(0, wall.Sub(before)))
}

// Await blocks until the clocks of a majority have been read. [Clock.Now] cannot be trusted
// earlier, because a node can start with a wrong clock.
func (c *Clock) Await(ctx context.Context) error {
	if c.isKnown() {
		return nil
	}
	select {
	case <-c.known:
		return nil
	case <-ctx.Done():
		return errNotCompared
	}
}

func (c *Clock) isKnown() bool {
	select {
	case <-c.known:
		return true
	default:
		return false
	}
}

// Run compares the clocks until the context ends. It returns at once if it is already running.
func (c *Clock) Run(ctx context.Context) {
	if !c.running.CompareAndSwap(false, true) {
		return
	}
	defer c.running.Store(false)
	for pause := time.Duration(0); sleep.For(ctx, pause) == nil; {
		if readings := c.read(ctx); readings != nil {
			c.compare(readings)
		}
		c.logChange()
		pause = readClocksAtStart
		if c.isKnown() {
			pause = readClocksEvery
		}
	}
}

func clocksAgree(a, b time.Time) bool { return a.Sub(b).Abs() <= Tolerance }

// Check returns an error while this node's wall clock differs from the agreed time.
func (c *Clock) Check() error { return checkOffset(c.Offset()) }

func checkOffset(offset time.Duration) error {
	if offset.Abs() > Tolerance {
		return fmt.Errorf("this node's clock differs by %v from the time of the cluster: correct the clock",
			offset.Round(time.Second))
	}
	return nil
}

// Decided reports whether the voters' clocks show which time is right. It is always false for a
// single node.
func (c *Clock) Decided() bool { return c.verdict.Load().decided }

// Outvoted is like [Clock.Check], but returns nil while the comparison is undecided, because this
// node's clock may be the right one.
func (c *Clock) Outvoted() error {
	v := c.verdict.Load()
	if !v.decided {
		return nil
	}
	return checkOffset(c.offsetFrom(v.origin))
}

// Timestamp returns the time of this node's wall clock, or the agreed time if this node's clock is
// outvoted.
func (c *Clock) Timestamp() time.Time {
	if v := c.verdict.Load(); v.decided && c.offsetFrom(v.origin).Abs() > Tolerance {
		return v.origin.Add(time.Since(c.started))
	}
	return c.wall()
}

// Suspects returns the other voters whose clocks may be wrong, by ID, and how far each is ahead of
// this node's clock. The map must not be modified.
func (c *Clock) Suspects() map[string]time.Duration { return c.verdict.Load().suspects }

func (c *Clock) logChange() {
	err := c.Outvoted()
	if !c.Decided() {
		err = c.Check()
	}
	switch {
	case err != nil && !c.wrong:
		c.log.Warn("wall clock is wrong", "error", err)
	case err == nil && c.wrong:
		c.log.Info("wall clock is correct again")
	}
	c.wrong = err != nil
}
