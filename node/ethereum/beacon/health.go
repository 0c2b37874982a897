package beacon

import (
	"context"
	"errors"
	"sync"
	"time"
)

// probeInterval is the time between two checks of a beacon node. It is one slot on public networks.
const probeInterval = 12 * time.Second

// Problem says why a beacon node cannot be used.
type Problem struct {
	Host   string
	Detail string
	// Syncing is true if the beacon node answers but is not synced, so the problem may resolve itself.
	Syncing bool
}

// health is what the leader knows about its beacon nodes.
type health struct {
	mu sync.Mutex
	// probed has the result of each node's last probe.
	probed map[*client]error
	// refused has the error of a node that rejected requests in its last sweep. Such a node can still pass the probes.
	refused map[*client]error
}

func (h *health) set(of *map[*client]error, c *client, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if *of == nil {
		*of = make(map[*client]error)
	}
	(*of)[c] = err
}

// Watch probes all beacon nodes until ctx ends. Sweeps cannot show the health of the nodes, because they are rare and use
// only one node.
func (c *Controller) Watch(ctx context.Context) {
	var probes sync.WaitGroup
	for _, node := range c.nodes.clients {
		probes.Go(func() {
			for ctx.Err() == nil {
				c.health.set(&c.health.probed, node, node.checkNode(ctx))
				select {
				case <-ctx.Done():
				case <-time.After(probeInterval):
				}
			}
			c.health.set(&c.health.probed, node, nil)
			c.health.set(&c.health.refused, node, nil)
		})
	}
	probes.Wait()
}

// Problems lists the beacon nodes that cannot be used, and counts the usable ones. It reports problems only while Watch
// runs.
func (c *Controller) Problems() (problems []Problem, usable int) {
	c.health.mu.Lock()
	defer c.health.mu.Unlock()
	for _, node := range c.nodes.clients {
		err := c.health.probed[node]
		// A sweep's error counts only for the node in use, because the other nodes get no sweep that would clear it.
		if err == nil && node == c.nodes.current() {
			err = c.health.refused[node]
		}
		if err != nil {
			problems = append(problems, Problem{Host: node.host, Detail: err.Error(), Syncing: errors.Is(err, errSyncing)})
		}
	}
	return problems, len(c.nodes.clients) - len(problems)
}

// recordSweep records whether a beacon node rejected the requests of a sweep. Probes cannot detect that.
func (h *health) recordSweep(c *client, err error) {
	if err != nil && errorCode(err) != "refused" {
		err = nil
	}
	h.set(&h.refused, c, err)
}
