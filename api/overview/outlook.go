package overview

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// outlookAt advances the outlook to the time now. The outlook is what the leader last read about
// forks, finality and queued deposits. Scheduled forks whose time has come take effect, and
// outdated data about finality is dropped.
func outlookAt(o beacon.Outlook, now time.Time, epoch time.Duration) beacon.Outlook {
	for len(o.Scheduled) > 0 && !o.Scheduled[0].At.After(now) {
		o.Fork = o.Scheduled[0]
		o.Scheduled = o.Scheduled[1:]
	}
	if now.Sub(o.Finality.At) > summaryMaxAgeEpochs*epoch {
		o.Finality = beacon.Finality{}
	}
	return o
}

func forkOf(f beacon.Fork) wire.Fork {
	return wire.Fork{Name: f.Name, Epoch: httpserver.Int(f.Epoch), At: f.At, Known: f.IsKnown()}
}

func (ov *fullOverview) chainFigures() wire.ChainFigures {
	o := ov.outlook
	figures := wire.ChainFigures{
		Fork:           forkOf(o.Fork),
		FinalizedEpoch: httpserver.Int(o.Finality.Finalized),
		NotFinalizing:  o.Finality.IsStalled(),
	}
	if ov.at.Before(ov.genesis) {
		figures.StartsAt = ov.genesis.UTC()
	}
	if ov.isGloasNear() && ov.gloas.At.After(ov.at) {
		figures.ScheduledForks = []wire.Fork{forkOf(ov.gloas)}
	}
	for _, f := range o.Scheduled {
		if f.Name != ov.gloas.Name {
			figures.ScheduledForks = append(figures.ScheduledForks, forkOf(f))
		}
	}
	slices.SortStableFunc(figures.ScheduledForks, func(a, b wire.Fork) int { return a.At.Compare(b.At) })
	return figures
}

func (ov *fullOverview) queueFigures(c *access.Caller) (q wire.QueueFigures) {
	for name, pool := range ov.outlook.Queue.Pools {
		if c.HasPool(name) {
			q.Keys += pool.Keys
			q.Length = ov.outlook.Queue.Length
			q.LastExpected = slices.MaxFunc([]time.Time{q.LastExpected, pool.Last}, time.Time.Compare)
		}
	}
	return q
}
