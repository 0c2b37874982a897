package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/raftlog"
)

const (
	stateTerm        = 1
	pendingOneIn     = 100 // one in 100 keys has a pending deposit
	quarantinedOneIn = 20  // one in 20 pods ended without proof: its keys are quarantined
	snapshotVersion  = 1   // format version of the Raft library's snapshots
)

// largeState creates a state by applying the commands of a real cluster. Pods with keysPerPod keys
// each hold nine tenths of the keys; one in quarantinedOneIn of these pods then ends without proof.
// One in pendingOneIn of the keys has a pending deposit. The other keys are free.
func largeState(ctx context.Context, keys, keysPerPod int) (*fsmtest.State, error) {
	state := fsmtest.New("6b1f6f0e-2f0a-4c3e-9d57-0f4c1f6f0a11")
	state.Clock = func() int64 { return 1_700_000_000_000 }
	state.RaiseFeatureLevel()
	if err := initState(ctx, state); err != nil {
		return nil, err
	}
	pending := keys / pendingOneIn
	if err := allocateNewKeys(ctx, state, keys-pending, keysPerPod); err != nil {
		return nil, err
	}
	for from := 0; from < pending; from += keysPerCommand {
		pod := fmt.Sprintf("pending-%d", from)
		//nolint:gosec // at most 1000
		if err := errors.Join(apply(ctx, state, allocation(pod, uint32(min(keysPerCommand, pending-from)))),
			generateMissingKeys(ctx, state)); err != nil {
			return nil, err
		}
		if _, err := signPlanned(ctx, state); err != nil {
			return nil, err
		}
	}
	if err := releaseWithoutProof(ctx, state, quarantinedOneIn); err != nil {
		return nil, err
	}
	return state, releaseToPool(ctx, state, keys)
}

// releaseWithoutProof ends one in every oneIn allocations without proof of termination.
func releaseWithoutProof(ctx context.Context, state *fsmtest.State, oneIn int) error {
	var releases []*fsmpb.Command
	n := 0
	for a := range state.View().Allocations() {
		n++
		if n%oneIn == 0 {
			c := releaseOf(a.GetPod().GetName(), a.GetFence())
			c.GetRelease().Proof = nil
			releases = append(releases, c)
		}
	}
	for _, c := range releases {
		if err := apply(ctx, state, c); err != nil {
			return err
		}
	}
	return nil
}

// saveLargeState writes a large state to a file in the format of snapshots, unless the file
// exists: creating it takes minutes.
func saveLargeState(ctx context.Context, path string, keys, keysPerPod int) (err error) {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	state, err := largeState(ctx, keys, keysPerPod)
	if err != nil {
		return err
	}
	return saveState(state, path)
}

func saveState(state *fsmtest.State, path string) error {
	f, err := os.Create(path + ".new")
	if err != nil {
		return fmt.Errorf("%w: %w", errState, err)
	}
	_, err = state.View().WriteTo(f)
	err = errors.Join(err, f.Close())
	if err != nil {
		return fmt.Errorf("%w: %w", errState, err)
	}
	return os.Rename(f.Name(), path)
}

// installSnapshot writes the state in a file as a Raft snapshot into the data folder of a stopped
// node that has never been a member. It also stores the term, as a member would have.
func installSnapshot(path, folder string, servers []nodeServer) (size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errState, err)
	}
	defer f.Close()
	in := bufio.NewReader(f)
	var head, meta fsmpb.Record // the first records of a snapshot
	if err := errors.Join(protodelim.UnmarshalFrom(in, &head), protodelim.UnmarshalFrom(in, &meta)); err != nil {
		return 0, fmt.Errorf("%w: %s: %w", errState, path, err)
	}
	snapshots, err := raft.NewFileSnapshotStore(folder, 1, io.Discard)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errState, err)
	}
	_, trans := raft.NewInmemTransport("")
	sink, err := snapshots.Create(snapshotVersion, meta.GetMeta().GetAppliedIndex(), stateTerm,
		raft.Configuration{Servers: voters(servers)}, 1, trans)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errState, err)
	}
	_, err = f.Seek(0, io.SeekStart)
	if err == nil {
		size, err = io.Copy(sink, f)
	}
	if err != nil {
		return 0, errors.Join(fmt.Errorf("%w: %w", errState, err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return 0, fmt.Errorf("%w: %w", errState, err)
	}
	return size, storeTerm(folder, stateTerm)
}

// storeTerm writes the current Raft term into the log store of a stopped node.
func storeTerm(folder string, term uint64) error {
	store, err := raftlog.Open(folder, slog.New(slog.DiscardHandler), func(error) {})
	if err != nil {
		return fmt.Errorf("%w: %w", errState, err)
	}
	return errors.Join(store.SetUint64([]byte(raftlog.KeyCurrentTerm), term), store.Close())
}

// startFromState restarts all nodes with the state in a file, and returns the snapshot's size.
func (c *nodeCluster) startFromState(path string) (size int64, err error) {
	for _, m := range c.members {
		m.stop(false)
		size, err = installSnapshot(path, m.args[2], c.servers)
		if err != nil {
			return 0, err
		}
	}
	for _, m := range c.members {
		if err := m.start(); err != nil {
			return 0, err
		}
	}
	return size, nil
}
