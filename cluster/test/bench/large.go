package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/format"
)

const (
	largeKeysPerPod = 100
	largeClients    = 64
	// largeSeconds is the duration of the writes. The snapshot starts after 30 s. Garbage
	// collection also delays writes, and each node collects once within these 30 s.
	largeSeconds = 50
)

// measureLargeState starts three nodes with a large state, and measures memory, a snapshot under
// writes, and a restart.
func measureLargeState(ctx context.Context, b *bench) error {
	c, err := startNodes(ctx, filepath.Join(b.dir, "million"), b.heartbeat)
	if err != nil {
		return err
	}
	defer c.stop()
	empty, err := c.members[0].call(nodeRequest{Op: "memory"})
	if err != nil {
		return err
	}
	begin := time.Now()
	path := cmp.Or(b.state, filepath.Join(b.dir, "state.bin"))
	if err := saveLargeState(ctx, path, b.keys, largeKeysPerPod); err != nil {
		return err
	}
	debug.FreeOSMemory() // The nodes need the memory.
	size, err := c.startFromState(path)
	if err != nil {
		return err
	}
	logProgress(fmt.Sprintf("  created in %.0f s, a snapshot of %.0f MiB",
		time.Since(begin).Seconds(), float64(size)/(1<<20)))
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	if _, err := leader.call(nodeRequest{Op: "set-members", Servers: c.servers}); err != nil {
		return err
	}
	if err := b.add(c.memoryFigures(b.keys, empty)); err != nil {
		return err
	}
	if err := b.add(c.snapshotFigures(ctx)); err != nil {
		return err
	}
	return b.add(c.restartFigures(ctx, b.keys))
}

// memoryFigures returns the maxima of all nodes.
func (c *nodeCluster) memoryFigures(keys int, empty nodeResponse) ([]figure, error) {
	var heap, rss []float64
	for _, m := range c.members {
		response, err := m.call(nodeRequest{Op: "memory"})
		if err != nil {
			return nil, err
		}
		heap = append(heap, response.Heap)
		rss = append(rss, response.RSS)
	}
	name := fmt.Sprintf("%d keys: ", keys)
	return []figure{
		{Name: name + "live heap of a node", Unit: "MiB", Value: slices.Max(heap)},
		{Name: name + "resident memory of a node", Unit: "MiB", Value: slices.Max(rss)},
		{
			Name:  name + "live heap per key",
			Unit:  "B",
			Value: (slices.Max(heap) - empty.Heap) * (1 << 20) / float64(keys),
		},
	}, nil
}

// snapshotFigures measures how a snapshot of the leader delays concurrent writes.
func (c *nodeCluster) snapshotFigures(ctx context.Context) ([]figure, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	response, err := leader.call(nodeRequest{
		Op: "load", Kind: loadWrites, Clients: largeClients, Seconds: largeSeconds, Snapshot: true,
	})
	if err != nil {
		return nil, err
	}
	response.Figure.Name = "allocate, release in process with so many keys, a snapshot meanwhile, " +
		format.Plural(largeClients, "client")
	return []figure{
		response.Figure,
		{Name: "snapshot of the leader under this load", Unit: "s", Value: response.SnapshotMs / 1000},
		{
			Name:  "longest time without an acknowledged write during the snapshot",
			Unit:  "ms",
			Value: response.DuringSnapshotMs,
		},
		{Name: "the same in the 30 s before the snapshot", Unit: "ms", Value: response.BeforeSnapshotMs},
	}, nil
}

// restartFigures kills the leader, which wrote the snapshot, and measures the time until it is
// ready again.
func (c *nodeCluster) restartFigures(ctx context.Context, keys int) ([]figure, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	leader.stop(true)
	begin := time.Now()
	if err := leader.start(); err != nil {
		return nil, err
	}
	var response nodeResponse
	var opened time.Duration // a node answers once it has verified its data and read the snapshot
	err = poll(ctx, startTimeout, func() bool {
		response, err = leader.call(nodeRequest{Op: "status"})
		opened = cmp.Or(opened, time.Since(begin))
		return err == nil && response.Ready && response.Keys >= keys
	})
	if err != nil {
		return nil, fmt.Errorf("%w: not ready again, with %d keys, %s: %w",
			errNode, response.Keys, response.NotReady, err)
	}
	took := time.Since(begin).Seconds()
	response, err = leader.call(nodeRequest{Op: "memory"})
	if err != nil {
		return nil, err
	}
	return []figure{
		{Name: "kill -9 of this node to its being ready again", Unit: "s", Value: took, Runs: 1},
		{Name: "of that, to verify the data and read the snapshot", Unit: "s", Value: opened.Seconds(), Runs: 1},
		{Name: "live heap of this node then", Unit: "MiB", Value: response.Heap},
	}, nil
}
