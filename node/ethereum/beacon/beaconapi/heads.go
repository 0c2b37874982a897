package beaconapi

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// A beacon node that has lost its peers can stall without reporting that it is syncing. To detect
// that, this file reads the heads of all nodes at the same moment and compares them.

const (
	// MaxLag is the number of slots by which the head of a healthy beacon node can lag behind
	// another node's head.
	MaxLag = 3
	// headsCacheTTL is how long one comparison decides the order of the nodes.
	headsCacheTTL = 12 * time.Second
	// headsTimeout limits how long a node that hangs can delay the use of the others.
	headsTimeout = 2 * time.Second
)

// Heads has the head slots of the beacon nodes that answered in time, are synced, and are on the
// right network.
type Heads struct {
	Slots map[*Client]uint64
	// Best is the highest of the slots.
	Best uint64
	At   time.Time
}

// Lag returns by how many slots a node is behind the best one. It returns 0 if the lag is at most
// [MaxLag], or if the node's head is unknown.
func (h *Heads) Lag(c *Client) uint64 {
	slot, known := h.Slots[c]
	if !known || h.Best-slot <= MaxLag {
		return 0
	}
	return h.Best - slot
}

// ReadHeads asks all nodes for their heads. [Nodes.Try] then uses the result.
func (n *Nodes) ReadHeads(ctx context.Context) *Heads {
	limited, cancel := context.WithTimeout(ctx, min(headsTimeout, n.Config.Timeout/3))
	defer cancel()
	heads := &Heads{Slots: make(map[*Client]uint64), At: time.Now()}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, c := range n.Clients {
		asking.Go(func() {
			slot, err := c.headOnNetwork(limited)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			heads.Slots[c] = slot
			heads.Best = max(heads.Best, slot)
		})
	}
	asking.Wait()
	if ctx.Err() == nil {
		n.heads.Store(heads)
	}
	return heads
}

// headOnNetwork is [Client.SyncedHead] for a node that has passed its last check of the network, or
// passes one now.
func (c *Client) headOnNetwork(ctx context.Context) (uint64, error) {
	slot, err := c.SyncedHead(ctx)
	if err == nil && c.onNetwork.Load() == nil {
		err = c.CheckNetwork(ctx)
	}
	return slot, err
}

// failoverOrder returns the nodes in their configured order, starting at the node in use. Nodes
// that are behind are moved to the end.
func (n *Nodes) failoverOrder(ctx context.Context) []*Client {
	if len(n.Clients) == 1 {
		return n.Clients
	}
	heads := n.heads.Load()
	if heads == nil || time.Since(heads.At) >= headsCacheTTL {
		heads = n.ReadHeads(ctx)
	}
	order := n.fromCurrent()
	slices.SortStableFunc(order, func(a, b *Client) int { return cmp.Compare(heads.Lag(a), heads.Lag(b)) })
	return order
}
