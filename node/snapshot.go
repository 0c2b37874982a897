package node

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// snapshotRetry is the pause after a failed snapshot.
const snapshotRetry = time.Minute

// Snapshot writes a snapshot now and returns when it is on disk. It does nothing if nothing was
// applied since the last snapshot.
func (n *Node) Snapshot() error {
	err := n.raft.Snapshot().Error()
	nothingNew := err == raft.ErrNothingNewToSnapshot //nolint:errorlint // the library does not wrap it
	if err != nil && !nothingNew {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// snapshotWhenDue keeps the replay after a restart short (see [replayCost]).
func (n *Node) snapshotWhenDue(ctx context.Context) {
	// Take no snapshot until the stored log is replayed. After a power failure all validators wait
	// for that replay, so it must not compete with a snapshot for the processor.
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
		// This goroutine is not part of n.running, because a snapshot can take longer than a
		// closing node waits for that group. Raft's shutdown waits for the snapshot instead.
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

const (
	// minReplayBudget keeps a node with a small state from writing snapshots all the time.
	minReplayBudget = 500 * time.Millisecond
	// entryReadTime is roughly what a replay spends on an entry before it applies it.
	entryReadTime = 10 * time.Microsecond
)

// replayCost estimates how long a restart would take to replay the log, based on how long the
// entries took to apply the first time. A snapshot is due when the estimate reaches the budget,
// which is the time that the last snapshot took to read or to encode. A restart therefore takes at
// most about twice as long as reading the snapshot alone, and snapshots cost about as much
// processor time as the commands do, for any mix of commands.
type replayCost struct {
	// due is signaled for each entry that is applied after the budget is used up.
	due chan struct{}

	mu sync.Mutex
	// total is the cost of all entries so far, and dueAt the total at which the next snapshot is
	// due.
	total, dueAt time.Duration
}

func newReplayCost() *replayCost {
	c := &replayCost{due: make(chan struct{}, 1)}
	c.noteSnapshot(0, 0)
	return c
}

func (c *replayCost) noteEntry(took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total += took + entryReadTime
	c.signalIfDue()
}

func (c *replayCost) soFar() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total
}

// noteSnapshot starts a new budget after a snapshot was written or read. covered is what soFar
// returned at the snapshot's last entry.
func (c *replayCost) noteSnapshot(covered, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	budget := max(took, minReplayBudget)
	// Add jitter, because all members apply the same entries. If they wrote their snapshots at the
	// same time, every majority would be slow.
	c.dueAt = covered + budget - rand.N(budget/4) //nolint:gosec // jitter is not a secret
	select {
	case <-c.due:
	default:
	}
	c.signalIfDue()
}

func (c *replayCost) signalIfDue() {
	if c.total < c.dueAt {
		return
	}
	select {
	case c.due <- struct{}{}:
	default:
	}
}

const (
	// pieceBytes is how many bytes of a snapshot are written between two syncs.
	pieceBytes = 1 << 20
	// maxSyncThrottle is the longest time that a pacedWriter sleeps after a sync.
	maxSyncThrottle = 20 * time.Millisecond
)

// pacedWriter writes and syncs a snapshot in pieces, because a single sync of the whole snapshot
// would delay writes to the log, and clients wait for those writes. After each piece it sleeps for
// as long as the piece took, up to maxSyncThrottle, so that a snapshot uses about half a core.
type pacedWriter struct {
	out   io.Writer
	sync  func()
	bytes int
	begin time.Time
	// worked is the time spent on all complete pieces, excluding syncs and pauses.
	worked time.Duration
}

func newPacedWriter(out io.Writer, sync func()) *pacedWriter {
	return &pacedWriter{out: out, sync: sync, begin: time.Now()}
}

// Write implements io.Writer.
func (p *pacedWriter) Write(b []byte) (int, error) {
	n, err := p.out.Write(b)
	p.bytes += n
	if p.bytes < pieceBytes || err != nil {
		return n, err
	}
	p.worked += time.Since(p.begin)
	p.sync()
	time.Sleep(min(time.Since(p.begin), maxSyncThrottle))
	p.bytes = 0
	p.begin = time.Now()
	return n, nil
}

// snapshotFile returns the file of a snapshot that the Raft library is writing.
func snapshotFile(dataDir, id string) string {
	return filepath.Join(dataDir, "snapshots", id+".tmp", "state.bin")
}

// syncSnapshot returns a function that syncs the part of a snapshot that has been written so far.
// The function ignores errors, because the Raft library syncs the complete file at the end.
func syncSnapshot(dataDir string, id func() string) func() {
	return func() {
		f, err := os.Open(snapshotFile(dataDir, id()))
		if err != nil {
			return
		}
		defer f.Close()
		_ = f.Sync()
	}
}
