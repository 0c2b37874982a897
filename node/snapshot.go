package node

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// snapshotRetry is the pause after a failed snapshot.
const snapshotRetry = time.Minute

// Snapshot writes a snapshot now and returns when it is on disk. It does nothing if nothing was applied since the last
// snapshot.
func (n *Node) Snapshot() error {
	if err := n.raft.Snapshot().Error(); err != nil && err != raft.ErrNothingNewToSnapshot { //nolint:errorlint // the library's own, unwrapped
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// snapshotWhenDue keeps the replay after a restart short (see [replayCost]).
func (n *Node) snapshotWhenDue(ctx context.Context) {
	// After a power cut, all validators wait for this replay, so it does not share the processor with a snapshot.
	for stored := n.raft.LastIndex(); n.replica.applied.Load() < stored; {
		if sleep.For(ctx, time.Second) != nil {
			return
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.replica.cost.due:
		}
		// A snapshot can take longer than the node waits for its goroutines when it closes. Raft waits for it then.
		result := make(chan error, 1)
		go func() { result <- n.Snapshot() }()
		select {
		case <-ctx.Done():
		case err := <-result:
			if err != nil { // Raft has logged it.
				_ = sleep.For(ctx, snapshotRetry)
			}
		}
	}
}
