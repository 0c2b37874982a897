package beacon

import (
	"context"
	"errors"
	"sync"
	"time"
)

// probeInterval is one slot of public networks.
const probeInterval = 12 * time.Second

// Problem is why a beacon node cannot be used.
type Problem struct {
	Host   string
	Detail string
	// Syncing is set if it answers, and waiting can help.
	Syncing bool
}

// health is what the leader knows of its beacon nodes.
type health struct {
	mu      sync.Mutex
	probed  map[*client]error
	refused map[*client]error // in its last sweep, although it answers probes
}

func (h *health) set(of *map[*client]error, c *client, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if *of == nil {
		*of = make(map[*client]error)
	}
	(*of)[c] = err
}

// Watch checks all beacon nodes until ctx ends. Sweeps are too rare for that, and use only one.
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

// Problems lists the beacon nodes that cannot be used while Watch runs, and counts the others.
func (c *Controller) Problems() (problems []Problem, usable int) {
	c.health.mu.Lock()
	defer c.health.mu.Unlock()
	for _, node := range c.nodes.clients {
		err := c.health.probed[node]
		if err == nil && node == c.nodes.current() { // the others get no sweep that would clear it
			err = c.health.refused[node]
		}
		if err != nil {
			problems = append(problems, Problem{Host: node.host, Detail: err.Error(), Syncing: errors.Is(err, errSyncing)})
		}
	}
	return problems, len(c.nodes.clients) - len(problems)
}

// recordSweep keeps an error that probes do not see.
func (h *health) recordSweep(c *client, err error) {
	if err != nil && errorCode(err) != "refused" {
		err = nil
	}
	h.set(&h.refused, c, err)
}
