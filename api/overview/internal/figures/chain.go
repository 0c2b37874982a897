package figures

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

func forkOf(f watcher.Fork) wire.Fork {
	return wire.Fork{Name: f.Name, Epoch: httpserver.Int(f.Epoch), At: f.At, Known: f.IsKnown()}
}

func chainFigures(f *facts.Facts) wire.ChainFigures {
	o := f.Outlook
	figures := wire.ChainFigures{
		Fork:           forkOf(o.Fork),
		FinalizedEpoch: httpserver.Int(o.Finality.Finalized),
		NotFinalizing:  o.Finality.IsStalled(),
	}
	if f.At.Before(f.Genesis) {
		figures.StartsAt = f.Genesis.UTC()
	}
	if f.IsGloasNear() && f.Gloas.At.After(f.At) {
		figures.ScheduledForks = []wire.Fork{forkOf(f.Gloas)}
	}
	for _, fork := range o.Scheduled {
		if fork.Name != f.Gloas.Name {
			figures.ScheduledForks = append(figures.ScheduledForks, forkOf(fork))
		}
	}
	slices.SortStableFunc(figures.ScheduledForks, func(a, b wire.Fork) int { return a.At.Compare(b.At) })
	return figures
}

func queueFigures(f *facts.Facts, c *access.Caller) (q wire.QueueFigures) {
	for name, pool := range f.Outlook.Queue.Pools {
		if c.HasPool(name) {
			q.Keys += pool.Keys
			q.Length = f.Outlook.Queue.Length
			q.LastExpected = slices.MaxFunc([]time.Time{q.LastExpected, pool.Last}, time.Time.Compare)
		}
	}
	return q
}
