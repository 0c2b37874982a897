package shares

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Config has what [New] needs.
type Config struct {
	// View returns this node's state.
	View                          func() *fsm.View
	GenesisTime                   time.Time
	SecondsPerSlot, SlotsPerEpoch int64
	// Now is the clock; nil is the real one.
	Now func() time.Time
	// AwaitTurn waits until a processor is free of more urgent work, so that it can choose a pod's
	// keys. If AwaitTurn succeeds, the caller must call leave to release the processor. If
	// AwaitTurn is nil, nothing waits.
	AwaitTurn func(ctx context.Context, pod *fsmpb.Pod) (leave func(), err error)
	// Logger may be nil.
	Logger *slog.Logger
}

// Shares is one node's view of which keys are assigned to which pods, for all shared pools. A nil
// *Shares assigns no keys.
type Shares struct {
	cfg         Config
	slot, epoch time.Duration

	computing sync.Mutex
	tables    atomic.Pointer[tables]
	journal   journal
	tracker   atomic.Pointer[podTracker] // nil unless this node leads
}

type tables struct {
	byPool map[uint32]*assignmentTable
	// changes signals any state change that affects the assignment of keys.
	changes    fsm.Changes
	podChanges podChanges
	// pause is the scanPause of all keys. reusedUntil is the time at which the tables were
	// computed, plus pause.
	pause       time.Duration
	reusedUntil time.Time
}

// scannedPerSecond rate-limits the background scans over a pool's keys, in keys per second. For
// example, a pool of 100,000 keys is scanned once every 5 seconds.
const scannedPerSecond = 20_000

func scanPause(keys int) time.Duration { return time.Duration(keys/scannedPerSecond) * time.Second }

// New returns a Shares that divides the keys on first use.
func New(cfg Config) *Shares {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.AwaitTurn == nil {
		cfg.AwaitTurn = func(context.Context, *fsmpb.Pod) (func(), error) { return func() {}, nil }
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	slot := time.Duration(cfg.SecondsPerSlot) * time.Second
	epoch := slot * time.Duration(cfg.SlotsPerEpoch)
	return &Shares{
		cfg: cfg, slot: slot, epoch: epoch,
		journal: journal{duties: map[dutyGroup]map[dutyID]entry{}, unsent: map[answerGroup][]validator.PublicKey{}},
	}
}

// Update recomputes which keys are assigned to which pods, from this node's state. It returns how
// long the caller should wait before the next call. Call it after state changes: the node remembers
// a pod's former keys only from assignments that it has computed.
func (s *Shares) Update() time.Duration {
	s.currentTables()
	return s.tables.Load().reusedUntil.Sub(s.cfg.Now())
}

// recentTables returns each pool's table of key assignments. The tables of large pools can lag a
// few seconds behind the state. That saves a node from dividing their keys again after every
// command.
func (s *Shares) recentTables() map[uint32]*assignmentTable {
	t := s.tables.Load()
	if t == nil {
		return s.currentTables()
	}
	now := s.cfg.Now()
	reusedUntil := t.reusedUntil
	if settled, changed := t.podChanges.settledAt(s.cfg.View, now, t.pause); changed {
		reusedUntil = settled
	}
	if now.Before(reusedUntil) {
		return t.byPool
	}
	return s.currentTables()
}

func (s *Shares) currentTables() map[uint32]*assignmentTable {
	if t := s.tables.Load(); t != nil && !t.changes.Happened() {
		return t.byPool
	}
	s.computing.Lock()
	defer s.computing.Unlock()
	old := cmp.Or(s.tables.Load(), &tables{})
	if old.byPool != nil && !old.changes.Happened() {
		return old.byPool
	}
	view := s.cfg.View()
	next := &tables{
		byPool:     map[uint32]*assignmentTable{},
		changes:    view.WatchShares(),
		podChanges: podChanges{next: view.WatchPoolPods()},
	}
	keys := 0
	for pool := range view.Pools() {
		if pods := slices.Collect(view.PoolPods(pool.GetId())); pool.GetSettings().GetCopies() > 0 || len(pods) > 0 {
			next.byPool[pool.GetId()] = s.tableOf(view, pool, pods, old.byPool[pool.GetId()])
			keys += len(next.byPool[pool.GetId()].keys)
		}
	}
	next.pause = scanPause(keys)
	next.reusedUntil = s.cfg.Now().Add(next.pause)
	s.tables.Store(next)
	return next.byPool
}

func (s *Shares) tableOf(
	view *fsm.View, pool *fsmpb.Pool, pods []*fsmpb.PoolPod, old *assignmentTable,
) *assignmentTable {
	keys := slices.Collect(view.SharedKeys(pool.GetId()))
	copies := int(pool.GetSettings().GetCopies())
	groups := pool.GetSettings().GetGroups()
	ready := slices.DeleteFunc(slices.Clone(pods), func(m *fsmpb.PoolPod) bool { return !isReady(m) })
	sameSettings := old != nil && old.copies == copies && slices.Equal(old.groups, groups)
	samePods := sameSettings && slices.EqualFunc(old.ready, ready, sameAssignmentInputs)
	if samePods && slices.EqualFunc(old.keys, keys, bytes.Equal) {
		return old
	}
	t := assignKeys(keys, ready, copies, groups)
	if old == nil {
		return t
	}
	now := s.cfg.Now()
	t.former = map[podID]map[validator.PublicKey]time.Time{}
	for _, m := range pods {
		id := podIDOf(m.GetPod())
		former := map[validator.PublicKey]time.Time{}
		for key, at := range old.former[id] {
			if s.isRecentlyReassigned(at, now) {
				former[key] = at
			}
		}
		for _, key := range old.shares[id] {
			if !t.assigns(id, validator.PublicKey(key)) {
				former[validator.PublicKey(key)] = now
			}
		}
		t.former[id] = former
	}
	return t
}

// sameAssignmentInputs reports whether two records of a pod lead to the same assignment of keys. Of
// the pod's status, it compares only whether the pod has failed, because a new pod and a working
// pod get the same keys.
func sameAssignmentInputs(a, b *fsmpb.PoolPod) bool {
	return podIDOf(a.GetPod()) == podIDOf(b.GetPod()) && a.GetNode() == b.GetNode() && a.GetGroup() == b.GetGroup() &&
		a.GetMaxKeys() == b.GetMaxKeys() && hasFailed(a) == hasFailed(b)
}

// isRecentlyReassigned reports whether a key was reassigned so recently that its new pod may not be
// using it yet.
func (s *Shares) isRecentlyReassigned(at, now time.Time) bool {
	return now.Sub(at) < startEpochs*s.epoch
}

// isOrWasInShare reports whether the key is assigned to the pod, or was until recently. While a key
// moves to another pod, its former pod can still ask for signatures. Counting the key for that pod
// too saves an access check with the leader.
func (s *Shares) isOrWasInShare(m *fsmpb.PoolPod, key validator.PublicKey) bool {
	id := podIDOf(m.GetPod())
	allows := func(t *assignmentTable) bool {
		return t != nil && (t.assigns(id, key) || s.isRecentlyReassigned(t.former[id][key], s.cfg.Now()))
	}
	// Try the cached table first, because recomputing a large table would delay the signature too
	// long.
	last := s.tables.Load()
	if last != nil && allows(last.byPool[m.GetPool()]) {
		return true
	}
	return allows(s.recentTables()[m.GetPool()])
}

// Of returns the keys that a shared pool assigns to the pod. Callers must not change them. In a
// large pool they can be a few seconds old; the keys from [Shares.Holdings] are current.
func (s *Shares) Of(m *fsmpb.PoolPod) [][]byte {
	if s == nil || m == nil {
		return nil
	}
	return s.recentTables()[m.GetPool()].shareOf(m)
}

func (s *Shares) slotAt(now time.Time) uint64 {
	return uint64(max(0, now.Sub(s.cfg.GenesisTime)/s.slot))
}

func (s *Shares) timeOf(slot uint64) time.Time {
	return s.cfg.GenesisTime.Add(time.Duration(slot) * s.slot) //nolint:gosec // near the present
}

func (s *Shares) epochOf(slot uint64) uint64 { return slot / uint64(s.cfg.SlotsPerEpoch) } //nolint:gosec // positive

func (s *Shares) epochAt(now time.Time) uint64 { return s.epochOf(s.slotAt(now)) }

// settleTime is how long the pods must stay unchanged before a large pool's keys are divided again.
// It is shorter than the time between two reports, so a pod that joins alone gets its keys with its
// second report.
const settleTime = 750 * time.Millisecond

// podChanges follows the changes of pods since the keys were divided, so that pods that join
// together cause one division.
type podChanges struct {
	mu   sync.Mutex
	next fsm.Changes
	// first and last are the times at which changes were noticed.
	first, last time.Time
}

// settledAt returns when the keys should be divided again: settleTime after the last change, but at
// most limit after the first.
func (c *podChanges) settledAt(view func() *fsm.View, now time.Time, limit time.Duration) (at time.Time, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next.Happened() {
		c.next = view().WatchPoolPods()
		c.last = now
		if c.first.IsZero() {
			c.first = now
		}
	}
	wait := min(c.last.Sub(c.first)+settleTime, limit)
	return c.first.Add(wait), !c.first.IsZero()
}
