package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/raftlog"
)

const (
	// oldEntries is the length of the log of a node that has signed for days, just before the node
	// compacts the log.
	oldEntries = 131_072 + 32_768
	// entriesPerEpoch is the number of log entries that decide an epoch's attestations, if they are
	// spread over a second of each slot.
	entriesPerEpoch = 27 * slotsPerEpoch
)

// agedNode is a cluster of one node, without API, whose log is as long as after days of signing.
type agedNode struct {
	*nodeProcess

	keys int
}

// measureRestarts measures the processor time from kill -9 of a node until it has applied its log
// and leads.
func measureRestarts(ctx context.Context, b *bench) error {
	for _, keys := range keyCounts {
		if err := b.add(restartsWith(ctx, b, keys)); err != nil {
			return err
		}
	}
	return nil
}

func restartsWith(ctx context.Context, b *bench, keys int) (figures []figure, err error) {
	dir := filepath.Join(b.dir, fmt.Sprint("restarts-", keys))
	c, err := startNodes(ctx, dir, b.heartbeat)
	if err != nil {
		return nil, err
	}
	c.stop()
	defer c.stop()
	n := agedNode{nodeProcess: c.members[0], keys: keys}
	if err := n.age(ctx, filepath.Join(dir, "state.bin"), c.servers[:1]); err != nil {
		return nil, err
	}
	for _, moment := range []struct {
		name  string
		runs  int
		reach func(context.Context) error
	}{
		{"just after their import", 1, func(context.Context) error { return n.do("import") }},
		{"while it writes a snapshot", b.rounds, n.attestUntilSnapshot},
		{"from a fresh snapshot", b.rounds, func(context.Context) error { return n.do("snapshot") }},
	} {
		took := make([]time.Duration, moment.runs)
		for i := range took {
			if err := errors.Join(moment.reach(ctx), n.restart(ctx)); err != nil {
				return nil, err
			}
			took[i] = processorTimeOf(n.cmd.Process.Pid)
		}
		name := fmt.Sprintf("processor time of a restart with %d keys, %s", keys, moment.name)
		figures = append(figures, extreme(name+", least", took, 0), extreme(name+", most", took, 1))
	}
	return figures, nil
}

func (n agedNode) folder() string { return n.args[2] }

func (n agedNode) do(op string) error {
	_, err := n.call(nodeRequest{Op: op, Keys: n.keys})
	return err
}

func (n agedNode) restart(ctx context.Context) error {
	n.stop(true)
	if err := n.start(); err != nil {
		return err
	}
	alone := nodeCluster{members: []*nodeProcess{n.nodeProcess}}
	_, err := alone.leader(ctx)
	return err
}

// age gives a stopped node a snapshot without keys, and the log entries that precede the snapshot.
// At startup, the node verifies these entries but does not apply them.
func (n agedNode) age(ctx context.Context, stateFile string, servers []nodeServer) error {
	state := fsmtest.New("6b1f6f0e-2f0a-4c3e-9d57-0f4c1f6f0a11")
	if err := initState(ctx, state); err != nil {
		return err
	}
	state.Index = oldEntries - 1
	state.RaiseFeatureLevel()
	if err := saveState(state, stateFile); err != nil {
		return err
	}
	if _, err := installSnapshot(stateFile, n.folder(), servers); err != nil {
		return err
	}
	store, err := raftlog.Open(n.folder(), slog.New(slog.DiscardHandler), func(error) {})
	if err != nil {
		return err
	}
	const overheadBytes = 200
	data := make([]byte, overheadBytes+keysPerEntry(n.keys)*(fsm.PubkeyLength+2))
	var entries []*raft.Log
	for index := range uint64(oldEntries) {
		entries = append(entries, &raft.Log{Index: index + 1, Term: stateTerm, Data: data})
	}
	if err := errors.Join(store.StoreLogs(entries), store.Close()); err != nil {
		return err
	}
	return n.restart(ctx)
}

func keysPerEntry(keys int) int { return keys/entriesPerEpoch + 1 }

// attestUntilSnapshot kills the node at the worst moment: the node has started an automatic
// snapshot, and has not finished it.
func (n agedNode) attestUntilSnapshot(ctx context.Context) error {
	if err := n.do("snapshot"); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- n.do("attest") }()
	for ctx.Err() == nil {
		if begun, _ := filepath.Glob(filepath.Join(n.folder(), "snapshots", "*.tmp")); len(begun) > 0 {
			break
		}
		select {
		case err := <-ended:
			return err
		case <-time.After(retryInterval):
		}
	}
	err := n.cmd.Process.Kill()
	<-ended //nolint:errcheck // the call fails, because the process was killed
	return err
}

// importAndAllocate runs in the node's process.
func importAndAllocate(ctx context.Context, k keyCommands) error {
	if err := k.send(ctx, externalPool(benchPool, 0)); err != nil {
		return err
	}
	for _, commands := range []func() []fsmpb.Body{
		k.imports, k.foundDeposits, k.confirmations, endOfQuarantine, k.signerAllocations,
	} {
		var all errgroup.Group
		all.SetLimit(confirmsAtOnce)
		for _, body := range commands() {
			all.Go(func() error { return k.send(ctx, body) })
		}
		if err := all.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// attestForever runs in the node's process. Its first epoch is later than every epoch that it used
// before the last restart.
func attestForever(ctx context.Context, k keyCommands) error {
	for epoch := k.View().Meta().GetAppliedIndex(); ; epoch++ {
		if err := k.send(ctx, k.attestations(epoch, keysPerEntry(len(k.keys)))...); err != nil {
			return err
		}
	}
}
