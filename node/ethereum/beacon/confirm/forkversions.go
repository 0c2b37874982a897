package confirm

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/sleep"
)

// ErrSuperseded means that a message has the version of a former fork, so the chain would reject
// its signature.
var ErrSuperseded = errors.New("superseded fork version")

const (
	// headWait is how long a request waits for the heads of the beacon nodes.
	headWait = 250 * time.Millisecond
	// headCacheTTL is how long further requests reuse those heads.
	headCacheTTL = 20 * time.Millisecond
)

// ForkVersions knows which fork versions a later fork has superseded. Each node of the cluster has
// its own ForkVersions.
//
// It must never stop a correct validator client, so every doubt is resolved in favor of signing. A
// version is superseded only if:
//
//   - every beacon node has been asked for its schedule;
//   - all nodes that have ever served a schedule name the same next fork, which begins no later
//     than the message's epoch. A node that is syncing or silent still counts with its last
//     schedule, because it may be the only one to know that a fork was called off;
//   - at least one node is synced, and all synced nodes have a block of that fork.
type ForkVersions struct {
	cfg     beaconapi.Config
	clock   beaconapi.Clock
	sources []*forkSource

	// asking lets one request at a time read the heads, and guards askedAt.
	asking  chan struct{}
	askedAt time.Time
}

// forkSource is what one beacon node has said.
type forkSource struct {
	*beaconapi.Client

	asked atomic.Bool
	// schedule is nil until the node has served a schedule of this network.
	schedule atomic.Pointer[beaconapi.Schedule]
	// head is the slot of the node's last block. It is nil while the node is not synced or does not
	// answer.
	head atomic.Pointer[uint64]
}

// NewForkVersions returns a ForkVersions that allows every version until [ForkVersions.Run] has
// reached the beacon nodes.
func NewForkVersions(
	cfg beaconapi.Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64,
) (*ForkVersions, error) {
	n, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	clock := beaconapi.Clock{Genesis: genesis, Slot: slot, PerEpoch: slotsPerEpoch}
	f := &ForkVersions{cfg: n.Config, clock: clock, asking: make(chan struct{}, 1)}
	for _, node := range n.Clients {
		f.sources = append(f.sources, &forkSource{Client: node})
	}
	enforced := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_enforced_fork_epoch",
		Help: "Epoch of the latest enforced fork, or -1 if none. From this epoch on, the signer refuses the " +
			"previous fork version.",
	}, f.enforcedEpoch)
	if err := n.Config.Metrics.Register(enforced); err != nil {
		return nil, fmt.Errorf("register fork version metric: %w", err)
	}
	return f, nil
}

// Run follows the beacon nodes until the context ends.
func (f *ForkVersions) Run(ctx context.Context) {
	defer f.cfg.HTTP.CloseIdleConnections()
	var watchers sync.WaitGroup
	for _, source := range f.sources {
		watchers.Go(func() { f.watchNode(ctx, source) })
	}
	watchers.Wait()
}

// watchNode reads a node's schedule and head once per epoch, and retries a failed read in every
// slot.
func (f *ForkVersions) watchNode(ctx context.Context, source *forkSource) {
	var readAt time.Time
	for {
		switch due := time.Since(readAt) >= f.clock.Epoch(); {
		case due && source.readSchedule(ctx, f.clock.PerEpoch):
			readAt = time.Now()
			source.readHead(ctx)
		case due:
			source.head.Store(nil)
		case source.head.Load() == nil:
			source.readHead(ctx)
		}
		source.asked.Store(true)
		if sleep.For(ctx, f.clock.Slot) != nil {
			return
		}
	}
}

func (s *forkSource) readSchedule(ctx context.Context, slotsPerEpoch uint64) (usable bool) {
	if s.CheckNetwork(ctx) != nil {
		return false
	}
	schedule, err := s.Schedule(ctx)
	// If the epoch lengths differed, the cluster would assign messages to the wrong fork.
	if err != nil || schedule.Constants["SLOTS_PER_EPOCH"] != slotsPerEpoch {
		return false
	}
	s.schedule.Store(schedule)
	return true
}

func (s *forkSource) readHead(ctx context.Context) {
	head, err := s.SyncedHead(ctx)
	if err != nil {
		s.head.Store(nil)
		return
	}
	s.head.Store(&head)
}

// Check returns an error that wraps [ErrSuperseded] if the version is known to be superseded in a
// message's epoch, and otherwise nil. It takes a lock and reads the nodes' heads only if the
// schedules call for a refusal but a synced node still lacks the fork's first block.
func (f *ForkVersions) Check(ctx context.Context, version [4]byte, epoch uint64) error {
	next, endsBLS := f.agreedFork(izarOf)
	agreed := endsBLS
	if !endsBLS || epoch < next.Epoch {
		endsBLS = false
		next, agreed = f.successorOf(version)
	}
	if !agreed || epoch < next.Epoch {
		return nil
	}
	// Clients vote as soon as the block arrives, so a head that was read beforehand would be too
	// old.
	if _, behind := f.countNodesAtFork(next); len(behind) > 0 {
		f.readHeads(ctx, next)
	}
	if !f.hasBlock(next) {
		return nil
	}
	if endsBLS {
		return fmt.Errorf("%w 0x%x for epoch %d: Izar has ended BLS signatures in epoch %d, and no remote signer "+
			"serves that fork: give the pod keystores with keysteward allocate --post-quantum",
			ErrSuperseded, version, epoch, next.Epoch)
	}
	return fmt.Errorf(
		"%w 0x%x for epoch %d: %s began in epoch %d with version 0x%x: update the validator client and its beacon node",
		ErrSuperseded, version, epoch, next.Title(), next.Epoch, next.Version)
}

// successorOf returns the fork that ends a version, if all schedules agree on it.
func (f *ForkVersions) successorOf(version [4]byte) (next beaconapi.ScheduledFork, agreed bool) {
	return f.agreedFork(func(s *beaconapi.Schedule) (beaconapi.ScheduledFork, bool) {
		next, ends := s.Successors[version]
		return next, ends
	})
}

// izarOf returns the fork that ends every version for a BLS key.
func izarOf(s *beaconapi.Schedule) (beaconapi.ScheduledFork, bool) { return s.Fork(beaconapi.Izar) }

// agreedFork returns the fork that find returns for all schedules.
func (f *ForkVersions) agreedFork(
	find func(*beaconapi.Schedule) (beaconapi.ScheduledFork, bool),
) (next beaconapi.ScheduledFork, agreed bool) {
	for _, source := range f.sources {
		if !source.asked.Load() {
			return next, false
		}
		schedule := source.schedule.Load()
		if schedule == nil {
			continue
		}
		own, ends := find(schedule)
		same := own.Epoch == next.Epoch && own.Version == next.Version
		contradicts := agreed && !same
		if !ends || contradicts {
			return next, false
		}
		next = own
		agreed = true
	}
	return next, agreed
}

// countNodesAtFork counts the synced nodes that have a block of the fork, and returns the synced
// nodes that do not.
func (f *ForkVersions) countNodesAtFork(fork beaconapi.ScheduledFork) (atFork int, behind []*forkSource) {
	for _, source := range f.sources {
		switch head := source.head.Load(); {
		case head == nil:
		case *head/f.clock.PerEpoch >= fork.Epoch:
			atFork++
		default:
			behind = append(behind, source)
		}
	}
	return atFork, behind
}

func (f *ForkVersions) hasBlock(fork beaconapi.ScheduledFork) bool {
	atFork, behind := f.countNodesAtFork(fork)
	return atFork > 0 && len(behind) == 0
}

// readHeads reads the heads of the nodes that lack a block of the fork. Requests that arrive during
// a read share the next read.
func (f *ForkVersions) readHeads(ctx context.Context, fork beaconapi.ScheduledFork) {
	arrived := time.Now()
	select {
	case f.asking <- struct{}{}:
		defer func() { <-f.asking }()
	case <-ctx.Done():
		return
	}
	if arrived.Sub(f.askedAt) < headCacheTTL {
		return
	}
	f.askedAt = time.Now()
	// A caller that disconnects must not make a beacon node count as silent.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), headWait)
	defer cancel()
	_, behind := f.countNodesAtFork(fork)
	var reading sync.WaitGroup
	for _, source := range behind {
		reading.Go(func() { source.readHead(ctx) })
	}
	reading.Wait()
}

func (f *ForkVersions) enforcedEpoch() float64 {
	latest := -1.0
	for _, source := range f.sources {
		schedule := source.schedule.Load()
		if schedule == nil {
			continue
		}
		for version := range schedule.Successors {
			if next, agreed := f.successorOf(version); agreed && f.hasBlock(next) {
				latest = max(latest, float64(next.Epoch))
			}
		}
	}
	return latest
}
