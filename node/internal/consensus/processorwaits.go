package consensus

import (
	"sync"
	"time"
)

const (
	// stallTicks is the delay, in ticks, from which a tick counts as a stall.
	stallTicks = 2
	// waitPeriod is the time over which the waits are summed.
	waitPeriod = 15 * time.Second
)

// processorWaits measures how late a sleeping goroutine wakes up. That delay shows a lack of processor time whatever its cause:
// the node's own work, other processes, a container's limit, or the host of a virtual machine.
type processorWaits struct {
	mu     sync.Mutex
	stalls recentDelays
	// elapsed and waited are sums over the current period. share is their ratio in the last complete one.
	elapsed, waited time.Duration
	share           float64
}

// tick records that a sleep of the given interval has ended with a delay.
func (w *processorWaits) tick(interval, delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stalls.tick()
	if delay >= stallTicks*interval {
		w.stalls.add()
	}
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

func (w *processorWaits) lastShare() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.share
}

// Starved reports whether this process lacks processor time at the moment.
func (r *Raft) Starved() bool { return r.processor.starved() }

// ProcessorWaitShare returns the share of the last waitPeriod for which this process has waited for a processor.
func (r *Raft) ProcessorWaitShare() float64 { return r.processor.lastShare() }
