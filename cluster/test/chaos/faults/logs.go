package faults

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
)

// logFailureExitTime is how soon a node with a failing log must exit. All nodes write every few
// seconds.
const logFailureExitTime = 30 * time.Second

// LogFails makes all writes to a node's log fail: with EIO before or after the write (a failed
// fsync), or with ENOSPC. The node must exit.
func (s Cluster) LogFails(i int, how failpoint.LogFault) Fault {
	return New("log of "+NodeName(i)+": "+string(how), func(ctx context.Context) (func(context.Context) error, error) {
		if err := s.Points.FailLog(NodeName(i), how); err != nil {
			return nil, err
		}
		heal := func(ctx context.Context) error {
			if err := s.Points.HealLog(NodeName(i)); err != nil {
				return err
			}
			// The node may still be exiting.
			return s.start(i)(ctx)
		}
		if err := s.awaitEnd(ctx, i, logFailureExitTime); err != nil {
			_ = s.Points.HealLog(NodeName(i))
			return nil, err
		}
		return heal, nil
	})
}

// LogStalls delays all writes of a node's log.
func (s Cluster) LogStalls(i int, by time.Duration) Fault {
	return New("log of "+NodeName(i)+" stalls by "+by.String(),
		func(context.Context) (func(context.Context) error, error) {
			heal := func(ctx context.Context) error {
				if err := s.Points.HealLog(NodeName(i)); err != nil {
					return err
				}
				return s.start(i)(ctx) // a leader that cannot commit for long exits
			}
			return heal, s.Points.StallLog(NodeName(i), by)
		})
}

// SlowSyncs delays each sync of a node's log, term and vote.
func (s Cluster) SlowSyncs(i int, by time.Duration) Fault {
	return New("syncs of "+NodeName(i)+" take "+by.String(),
		func(context.Context) (func(context.Context) error, error) {
			heal := func(context.Context) error { return s.Points.SlowSyncs(NodeName(i), 0) }
			return heal, s.Points.SlowSyncs(NodeName(i), by)
		})
}

// ClockOff shifts a node's wall clock, but not its monotonic clock.
func (s Cluster) ClockOff(i int, by time.Duration) Fault {
	return New("clock of "+NodeName(i)+" off by "+by.String(),
		func(context.Context) (func(context.Context) error, error) {
			heal := func(context.Context) error { return s.Points.SetClock(NodeName(i), 0) }
			return heal, s.Points.SetClock(NodeName(i), by)
		})
}
