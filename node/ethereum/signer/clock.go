package signer

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// clockTolerance is how far two clocks may differ and still agree. Readings are only exact to a second.
	clockTolerance = 3 * time.Second
	// acceptJumpAfter is how long a node ignores a sudden jump of its own wall clock. If the majority's clocks confirm the new
	// time, the node accepts it at once.
	acceptJumpAfter = 5 * time.Minute
	// readClocksEvery is the normal interval for polling the other voters' clocks. The shorter readClocksAtStart applies after
	// startup, until a majority has answered.
	readClocksEvery   = time.Second
	readClocksAtStart = 50 * time.Millisecond
)

// clock gives the time from which slots are computed, and tolerates one wrong wall clock in the cluster. A wrong clock must
// not stop the signing. Nor may it let a key sign for a slot in the far future, because slashing protection would then block
// the key until that slot.
//
// The time is the median of the voters' wall clocks, and advances with this node's monotonic clock. These rules apply:
//
//  1. With an even number of clocks, the median is the earlier of the middle two, because an early time only delays duties.
//  2. A voter that stops answering keeps its last reading, so a jump while another node is down is still outvoted.
//  3. This node's own vote ignores a jump for acceptJumpAfter. That protects a cluster with a single node.
//  4. Nothing is signed before a majority has been read once, because a node can start with a wrong clock.
//
// A clock is stored as its origin: the time that it would have shown when this process started.
type clock struct {
	// wall reads this node's wall clock. The function read fetches the wall clocks of the other voters.
	wall    func() time.Time
	read    func(context.Context) []reading
	log     *slog.Logger
	started time.Time
	// origin is the start time of this process according to the median of the voters' clocks, in Unix nanoseconds. The current
	// time is origin plus the monotonic time since then.
	origin atomic.Int64
	// known is closed once the clocks of a majority of the voters have been read.
	known chan struct{}

	// steady is this node's own input to the median: its wall clock, with recent jumps ignored. Like origin, it is expressed
	// as the start time of this process. steadyAt is when the wall clock last agreed with steady. Only the method run uses
	// these and the following fields.
	steady, steadyAt time.Time
	others           map[string]time.Time
	wrong            bool
}

// reading is one sample of a voter's wall clock: showed is the voter's time, and at is this node's monotonic time at that
// moment. Both are zero if the voter did not answer.
type reading struct {
	voter      string
	showed, at time.Time
}

func newClock(wall func() time.Time, read func(context.Context) []reading, log *slog.Logger) *clock {
	c := &clock{wall: wall, read: read, log: log, started: time.Now(), known: make(chan struct{})}
	c.steady = c.originOf(wall(), c.started)
	c.steadyAt = c.started
	c.origin.Store(c.steady.UnixNano())
	return c
}

// originOf converts a clock reading to the time that the same clock would have shown when this process started. It strips Go's
// monotonic reading, which would hide a jump of the wall clock from comparisons.
func (c *clock) originOf(showed, at time.Time) time.Time {
	return showed.Round(0).Add(-at.Sub(c.started))
}

func (c *clock) now() time.Time { return time.Unix(0, c.origin.Load()).Add(time.Since(c.started)) }

// offset returns how far this node's wall clock is ahead of [clock.now], the time on which the voters agree. It calls now both
// before and after it reads the wall clock. Otherwise a pause of the process between two readings would look like an offset.
func (c *clock) offset() time.Duration {
	before := c.now()
	wall := c.wall()
	after := c.now()
	return max(wall.Sub(after), min(0, wall.Sub(before)))
}

// await blocks until the clocks of a majority have been read, so that [clock.now] can be trusted.
func (c *clock) await(ctx context.Context) error {
	if c.isKnown() {
		return nil
	}
	select {
	case <-c.known:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: this node has not yet compared its clock with a majority of the voters", ErrUnavailable)
	}
}

func (c *clock) isKnown() bool {
	select {
	case <-c.known:
		return true
	default:
		return false
	}
}

// run compares the clocks until the context ends.
func (c *clock) run(ctx context.Context) {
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

// compare sets this clock to the median of all voters' wall clocks. readings has one element for each of the other voters.
func (c *clock) compare(readings []reading) {
	wall := c.wall()
	now := time.Now()
	own := c.originOf(wall, now)
	if agree(own, c.steady) || now.Sub(c.steadyAt) >= acceptJumpAfter {
		c.steady = own
		c.steadyAt = now
	}
	votes := []time.Time{c.steady}
	others := make(map[string]time.Time, len(readings))
	for _, r := range readings {
		origin, known := c.others[r.voter]
		if !r.at.IsZero() {
			origin = c.originOf(r.showed, r.at)
		} else if !known {
			continue
		}
		others[r.voter] = origin
		votes = append(votes, origin)
	}
	c.others = others
	slices.SortFunc(votes, time.Time.Compare)
	median := votes[(len(votes)-1)/2]
	// Prefer this node's clock if it agrees with the median, because it is more exact than a remote reading. This also accepts
	// a jump at once if the majority confirms it.
	if agree(own, median) {
		median = own
		c.steady = own
		c.steadyAt = now
	}
	c.origin.Store(median.UnixNano())
	if 2*len(votes) > len(readings)+1 && !c.isKnown() {
		close(c.known)
	}
}

func agree(a, b time.Time) bool { return a.Sub(b).Abs() <= clockTolerance }

// check returns an error while this node's wall clock differs from the agreed time.
func (c *clock) check() error {
	if offset := c.offset(); offset.Abs() > clockTolerance {
		return fmt.Errorf("this node's clock differs by %v from the time of the cluster: correct the clock", offset.Round(time.Second))
	}
	return nil
}

func (c *clock) logChange() {
	err := c.check()
	switch {
	case err != nil && !c.wrong:
		c.log.Warn("wall clock is wrong", "error", err)
	case err == nil && c.wrong:
		c.log.Info("wall clock is correct again")
	}
	c.wrong = err != nil
}

// CheckClock returns an error while this node's wall clock differs from the median of the voters' clocks. Such a node can
// still sign, because slots are computed from the median. But it cannot tell whether a credential has expired, so it should
// not lead.
func (s *Signer) CheckClock() error { return s.clock.check() }
