package consensus

import (
	"sync"
	"time"
)

const (
	// stallTicks is the delay, in ticks, that counts as a stall. Shorter delays add up, as far as they exceed half a tick.
	stallTicks = 2
	// waitPeriod is the time over which the waits are summed.
	waitPeriod = 15 * time.Second
)

// processorWaits measures how late a sleeping goroutine wakes up. That delay shows a lack of processor time whatever its cause:
// the node's own work, other processes, a container's limit, or the host of a virtual machine.
type processorWaits struct {
	mu     sync.Mutex
	stalls recentDelays
	// backlog is the sum of the delays since the last stall.
	backlog time.Duration
	// stallsAt is the time from which the next tick will count as a stall.
	stallsAt time.Time
	// elapsed and waited are sums over the current period. share is their ratio in the last complete one.
	elapsed, waited time.Duration
	share           float64
}

// tick records that a sleep of the given interval has ended with a delay.
func (w *processorWaits) tick(interval, delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stalls.tick()
	w.backlog += delay
	if w.backlog >= stallTicks*interval {
		w.stalls.add()
		w.backlog = 0
	}
	w.backlog = max(0, w.backlog-interval/2)
	w.stallsAt = time.Now().Add((1 + stallTicks) * interval)
	w.elapsed += interval + delay
	w.waited += delay
	if w.elapsed >= waitPeriod {
		w.share = w.waited.Seconds() / w.elapsed.Seconds()
		w.elapsed = 0
		w.waited = 0
	}
}

// starved reports whether this process has stalled twice within lateWindow. A single pause does not count, however long.
func (w *processorWaits) starved() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stalls.repeated()
}

// stalledLately reports whether this process has stalled within lateWindow, even if no tick has recorded that yet.
func (w *processorWaits) stalledLately() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	overdue := !w.stallsAt.IsZero() && time.Now().After(w.stallsAt)
	return overdue || w.stalls.last > 0
}

func (w *processorWaits) lastShare() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.share
}

// Starved reports whether this process lacks processor time at the moment.
func (r *Raft) Starved() bool { return r.processor.starved() }

// ProcessorWaitShare returns the share of the last waitPeriod for which this process has waited for a processor.
func (r *Raft) ProcessorWaitShare() float64 { return r.processor.lastShare() }
