package beacon

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
)

const (
	// startTimeout limits how long a beacon node that hangs delays an operator's confirmation.
	startTimeout = 3 * time.Second
	// startLife is how long one answer serves, because a command confirms thousands of keys with one request each.
	startLife = 3 * time.Second
)

// startCheck is the last answer to whether the chain has yet to begin.
type startCheck struct {
	mu     sync.Mutex
	at     time.Time
	toCome bool
}

// IsToCome reports whether the chain has yet to begin, so that no validator can have signed on it. That needs this node's clock and
// a beacon node of the expected network to say so. Any beacon node whose chain has begun overrules them, even on another network:
// the chain before a reset accepts the same signatures.
func (g *Genesis) IsToCome(ctx context.Context) bool {
	byClock := func() bool { return time.Now().Unix() < int64(g.nodes.Config.GenesisTime) } //nolint:gosec // seconds fit
	if !byClock() {
		return false
	}
	g.start.mu.Lock()
	defer g.start.mu.Unlock()
	if time.Since(g.start.at) >= startLife {
		// A caller that gives up must not cut off the objection of a slow beacon node.
		g.start.toCome = awaitGenesis(context.WithoutCancel(ctx), g.nodes.Clients)
		g.start.at = time.Now()
	}
	return g.start.toCome && byClock()
}

// awaitGenesis reports whether one of the beacon nodes waits for the expected genesis, and none has a chain that has begun.
func awaitGenesis(ctx context.Context, nodes []*beaconapi.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var waits, objects atomic.Bool
	var asking sync.WaitGroup
	for _, c := range nodes {
		asking.Go(func() {
			switch begun, err := c.HasBegun(ctx); {
			case err != nil:
			case begun:
				objects.Store(true)
			case c.CheckNetwork(ctx) == nil:
				waits.Store(true)
			}
		})
	}
	asking.Wait()
	return waits.Load() && !objects.Load()
}
