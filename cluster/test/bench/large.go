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
	// largeSeconds is the duration of the writes. The snapshot starts after 30 s, in which each
	// node has collected garbage once: that delays writes too.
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
	debug.FreeOSMemory() // the nodes need it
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
		t, err := m.call(nodeRequest{Op: "memory"})
		if err != nil {
			return nil, err
		}
		heap = append(heap, t.Heap)
		rss = append(rss, t.RSS)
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
	t, err := leader.call(nodeRequest{
		Op: "load", Kind: loadWrites, Clients: largeClients, Seconds: largeSeconds, Snapshot: true,
	})
	if err != nil {
		return nil, err
	}
	t.Figure.Name = "allocate, release in process with so many keys, a snapshot meanwhile, " +
		format.Plural(largeClients, "client")
	return []figure{
		t.Figure,
		{Name: "snapshot of the leader under this load", Unit: "s", Value: t.SnapshotMs / 1000},
		{Name: "longest time without an acknowledged write during the snapshot", Unit: "ms", Value: t.DuringSnapshotMs},
		{Name: "the same in the 30 s before the snapshot", Unit: "ms", Value: t.BeforeSnapshotMs},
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
	var t nodeResponse
	var opened time.Duration // a node answers once it has verified its data and read the snapshot
	err = poll(ctx, startTimeout, func() bool {
		t, err = leader.call(nodeRequest{Op: "status"})
		opened = cmp.Or(opened, time.Since(begin))
		return err == nil && t.Ready && t.Keys >= keys
	})
	if err != nil {
		return nil, fmt.Errorf("%w: not ready again, with %d keys, %s: %w", errNode, t.Keys, t.NotReady, err)
	}
	took := time.Since(begin).Seconds()
	t, err = leader.call(nodeRequest{Op: "memory"})
	if err != nil {
		return nil, err
	}
	return []figure{
		{Name: "kill -9 of this node to its being ready again", Unit: "s", Value: took, Runs: 1},
		{Name: "of that, to verify the data and read the snapshot", Unit: "s", Value: opened.Seconds(), Runs: 1},
		{Name: "live heap of this node then", Unit: "MiB", Value: t.Heap},
	}, nil
}
