package main

import (
	"context"
	"io/fs"
	"os"
	"path"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// steadyAttestations is the rate of 400,000 keys on mainnet, per second. It causes several
	// snapshots in a minute.
	steadyAttestations = 1000
	// steadyBlocks is the number of blocks per second. It has no common divisor with the number of
	// groups of attestations per second.
	steadyBlocks = 23
	// snapshotPoll is short enough to see each snapshot before its node deletes it.
	snapshotPoll = 5 * time.Second
)

// measureBlocksDuringSnapshots measures blocks under a steady load, and counts the snapshots that
// the nodes take meanwhile.
func measureBlocksDuringSnapshots(ctx context.Context, b *bench) error {
	return withBuilds(ctx, b, "steady", func(all builds) error {
		return b.add(all.inTurns(func(s *shortEpochs) ([]figure, error) { return s.steadyLoad(ctx) }))
	})
}

func (s *shortEpochs) steadyLoad(ctx context.Context) ([]figure, error) {
	snapshots := map[string]bool{}
	addSnapshots(snapshots, s.cluster.Dir)
	before := len(snapshots)
	var running sync.WaitGroup
	running.Go(func() { s.flood(ctx, steadyAttestations) })
	running.Go(func() {
		for begin := time.Now(); time.Since(begin) < s.loadTime && sleep.For(ctx, snapshotPoll) == nil; {
			addSnapshots(snapshots, s.cluster.Dir)
		}
	})
	blocks, err := attestInOwnProcess(ctx, s.blocks(steadyBlocks))
	running.Wait()
	if err != nil {
		return nil, err
	}
	// A snapshot that has just begun must not slow down the next turn.
	if err := sleep.For(ctx, shortEpoch); err != nil {
		return nil, err
	}
	addSnapshots(snapshots, s.cluster.Dir)
	return []figure{
		{Name: "a block under a steady load, median", Unit: "ms", Value: quantile(blocks.Latencies, 0.5)},
		{Name: "a block under a steady load, 99th percentile", Unit: "ms", Value: quantile(blocks.Latencies, 0.99)},
		{
			Name:  "blocks without a signature meanwhile",
			Unit:  "blocks",
			Value: float64(blocks.Missed),
			Runs:  len(blocks.Latencies),
		},
		{Name: "snapshots of all nodes meanwhile", Unit: "snapshots", Value: float64(len(snapshots) - before)},
	}, nil
}

// addSnapshots adds the complete snapshots below a folder to a set.
func addSnapshots(set map[string]bool, dir string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error {
		if path.Base(name) == "meta.sha256" {
			set[name] = true
		}
		return nil
	})
}
