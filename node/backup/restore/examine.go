package restore

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/seal"
)

// ErrInvalidState says that the file is authentic, but contains a state that no cluster could run
// with.
var ErrInvalidState = errors.New("state in the backup is invalid")

// ErrNoMemory says that a restore would exceed this process's memory limit.
var ErrNoMemory = errors.New("not enough memory for a restore")

// memoryFactor estimates the additional memory that a restore needs, as a multiple of the size of
// the snapshot in the backup. The uploaded snapshot is held twice: in the state machine and in the
// Raft log. The decoded state takes another two to three times its size.
const memoryFactor = 5

// Foresee checks that the state in the backup can be restored, and returns the state that a restore
// with these options would produce. It must be called before [File.Restore]. It rejects a state
// that no cluster could run with ([fsm.ForeseeRestore]). It also rejects a state that would exceed
// this process's memory limit, because all members decode the state at the same moment and would
// all run out of memory.
func (f *File) Foresee(view *fsm.View, opts Options) (*fsm.View, error) {
	if err := f.checkMemory(); err != nil {
		return nil, err
	}
	h, err := f.rewind()
	if err != nil {
		return nil, err
	}
	in, err := backup.NewReader(bufio.NewReaderSize(f.file, 1<<20), h, &f.key)
	if err != nil {
		return nil, err
	}
	state, restored, err := view.ForeseeRestore(in, f.Manifest.ClusterID, f.Manifest.Index,
		func(state *fsm.View) *fsmpb.FinishRestore {
			f.removals = seal.RemovalsOf(state)
			return f.command(view, "", opts)
		})
	if errors.Is(err, fsm.ErrNotRestorable) {
		return nil, err
	}
	if err != nil {
		kind := ErrInvalidState
		if errors.Is(err, fsm.ErrUnknownCommand) || errors.Is(err, fsm.Refused(fsm.FeatureRefused)) {
			kind = ErrNewerState
		}
		if refusal := (*fsm.Refusal)(nil); errors.As(err, &refusal) {
			return nil, fmt.Errorf("%w: %s", kind, refusaltext.Of(refusal.Detail))
		}
		return nil, fmt.Errorf("%w: %w", kind, err)
	}
	f.DiscardedImports = slices.Collect(view.DiscardedImports(state))
	if seed := view.Secret(fsm.SecretSeed).GetFingerprint(); seed != state.Secret(fsm.SecretSeed).GetFingerprint() {
		f.DiscardedSeed = seed
	}
	f.examined = true
	return restored, nil
}

// levelTimeout is how long a new cluster may take to reach the feature level that its members
// support. levelPoll is the time between two checks of the level.
const (
	levelTimeout = 10 * time.Second
	levelPoll    = 100 * time.Millisecond
)

// AwaitLevel waits until the cluster has reached the feature level that the backup and the restore
// commands need. That happens automatically within seconds if all members support the level.
// Otherwise AwaitLevel gives up, and a later step of the restore fails.
func (f *File) AwaitLevel(ctx context.Context, view func() *fsm.View) {
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	tick := time.NewTicker(levelPoll)
	defer tick.Stop()
	want := max(f.Manifest.FeatureLevel, fsm.RestoreLevel)
	for want <= fsm.FeatureLevel && view().Meta().GetFeatureLevel() < want {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (f *File) checkMemory() error {
	limit := f.restorer.memory()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	inUse := stats.Sys - stats.HeapIdle
	need := uint64(f.Trailer.Bytes) * memoryFactor //nolint:gosec // not negative
	if limit == 0 || inUse+need <= limit {
		return nil
	}
	return fmt.Errorf("%w: restoring %d MiB of state needs about %d MiB more, but this process is limited to %d MiB: "+
		"raise the memory limit and GOMEMLIMIT of all nodes (on Kubernetes, resources.limits.memory)",
		ErrNoMemory, f.Trailer.Bytes>>20, need>>20, limit>>20)
}

// memoryLimit returns this process's memory limit in bytes, which is the lower of the limits of the
// Go runtime and of the control group. It returns 0 if there is no limit.
func memoryLimit() uint64 {
	limit := uint64(math.MaxInt64)
	if n := debug.SetMemoryLimit(-1); n > 0 && uint64(n) < limit {
		limit = uint64(n)
	}
	for _, path := range []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"} {
		text, err := os.ReadFile(path)
		if n, parseErr := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 63); err == nil && parseErr == nil {
			limit = min(limit, n)
		}
	}
	// Both sources express "no limit" as a huge number.
	if limit > math.MaxInt64/2 {
		return 0
	}
	return limit
}
