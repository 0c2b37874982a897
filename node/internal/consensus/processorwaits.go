package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// ticksPerTimeout is the number of ticks in a heartbeat timeout.
	ticksPerTimeout = 10
	// stallTicks is the delay, in ticks, that counts as a stall. Shorter delays accumulate, but
	// half a tick is subtracted from the sum at each tick.
	stallTicks = 2
	// waitPeriod is the time over which the waits are summed.
	waitPeriod = 15 * time.Second
)

// processorWaits measures how late a sleeping goroutine wakes up. That delay shows a lack of
// processor time whatever its cause: the node's own work, other processes, a container's limit, or
// the host of a virtual machine.
type processorWaits struct {
	mu     sync.Mutex
	stalls recentDelays
	// backlog is the sum of the delays since the last stall.
	backlog time.Duration
	// tickedAt is the time of the last tick, and interval is the time between two ticks without any
	// delay.
	tickedAt time.Time
	interval time.Duration
	// awake is the value of [processorWaits.now] at the last tick.
	awake time.Duration
	// lost is the value of [processorWaits.stalled] at the last tick.
	lost time.Duration
	// elapsed and waited are sums over the current period. share is their ratio in the last
	// complete period.
	elapsed, waited time.Duration
	share           float64
}

// recentDelays holds a countdown, in ticks, for each of the last two delays. A countdown reaches 0
// when its delay is older than lateWindow.
type recentDelays struct{ last, previous int }

func (d *recentDelays) add() {
	d.previous = d.last
	d.last = lateWindow * ticksPerTimeout
}

func (d *recentDelays) tick() {
	d.last = max(0, d.last-1)
	d.previous = max(0, d.previous-1)
}

func (d *recentDelays) repeated() bool { return d.previous > 0 }

// runTicker generates the ticks by which this node measures its own delays and the leader's, until
// the context ends.
func (r *Raft) runTicker(ctx context.Context) {
	interval := r.cfg.HeartbeatTimeout / ticksPerTimeout
	r.processor.tick(interval, 0)
	for last := time.Now(); sleep.For(ctx, interval-time.Since(last)) == nil; {
		delay := max(0, time.Since(last)-interval)
		last = time.Now()
		r.processor.tick(interval, delay)
		r.ownCommitWait()
		r.detector.reviewSoon()
		r.setRaftTimeouts()
		r.cfg.Host.WaitedForProcessor(delay)
	}
}

// now reads a clock that stands still while this process does not run, so that the process does not
// blame other members for its own delays. With such a clock, a process that stalls repeatedly would
// hardly ever notice a silent leader. So in that case the clock does count each stall, up to half a
// heartbeat timeout.
func (w *processorWaits) now() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.awake + w.sinceTick()
}

func (w *processorWaits) sinceTick() time.Duration {
	if w.stalls.repeated() {
		return min(time.Since(w.tickedAt), w.interval*ticksPerTimeout/2)
	}
	return min(time.Since(w.tickedAt), w.interval)
}

// stalled returns the sum of all delays so far, ignoring the first tenth of a tick of each delay,
// because any timer may be that late.
func (w *processorWaits) stalled() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lost + w.lostSinceTick()
}

func (w *processorWaits) lostSinceTick() time.Duration {
	if w.tickedAt.IsZero() {
		return 0
	}
	return max(0, time.Since(w.tickedAt)-w.interval*11/10)
}

// tick records that a sleep of the given interval has ended with a delay.
func (w *processorWaits) tick(interval, delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lost += w.lostSinceTick()
	w.awake += w.sinceTick()
	w.tickedAt = time.Now()
	w.interval = interval
	w.stalls.tick()
	w.backlog += delay
	if w.backlog >= stallTicks*interval {
		w.stalls.add()
		w.backlog = 0
	}
	w.backlog = max(0, w.backlog-interval/2)
	w.elapsed += interval + delay
	w.waited += delay
	if w.elapsed >= waitPeriod {
		w.share = w.waited.Seconds() / w.elapsed.Seconds()
		w.elapsed = 0
		w.waited = 0
	}
}

// starved reports whether this process has stalled twice within lateWindow. A single pause does not
// count, however long.
func (w *processorWaits) starved() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stalls.repeated()
}

// stalledRecently reports whether this process has stalled within lateWindow, even if no tick has
// recorded that yet.
func (w *processorWaits) stalledRecently() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	overdue := !w.tickedAt.IsZero() && time.Since(w.tickedAt) > (1+stallTicks)*w.interval
	return overdue || w.stalls.last > 0
}

func (w *processorWaits) lastShare() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.share
}

// Starved reports whether this process lacks processor time at the moment.
func (r *Raft) Starved() bool { return r.processor.starved() }

// ProcessorWaitShare returns the share of the last waitPeriod for which this process has waited for
// a processor.
func (r *Raft) ProcessorWaitShare() float64 { return r.processor.lastShare() }
