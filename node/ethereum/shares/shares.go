package shares

import (
	"bytes"
	"cmp"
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
}

// Shares are those of all shared pools, as one node sees them. A nil Shares has none.
type Shares struct {
	cfg         Config
	slot, epoch time.Duration

	computing sync.Mutex
	tables    atomic.Pointer[tables]
	journal   journal
	tracker   atomic.Pointer[tracker] // nil unless this node leads
}

type tables struct {
	byPool map[uint32]*table
	// changes are all that affect the shares, and podChanges are those of pods.
	changes, podChanges fsm.Changes
	// reusedUntil is the time until which [Shares.recent] ignores other changes than those of pods.
	reusedUntil time.Time
}

// scannedPerSecond bounds the background work on a large pool. Its keys are scanned only every few seconds.
const scannedPerSecond = 20_000

func scanPause(keys int) time.Duration { return time.Duration(keys/scannedPerSecond) * time.Second }

// New computes nothing yet.
func New(cfg Config) *Shares {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	slot := time.Duration(cfg.SecondsPerSlot) * time.Second
	epoch := slot * time.Duration(cfg.SlotsPerEpoch)
	return &Shares{
		cfg: cfg, slot: slot, epoch: epoch,
		journal: journal{duties: map[dutyGroup]map[duty]entry{}, unsent: map[dutyGroup][]validator.PublicKey{}},
	}
}

// Update brings the shares up to this node's state. Calls after changes let the node learn which shares pods had. It returns
// how long a caller that follows all changes should pause.
func (s *Shares) Update() time.Duration {
	s.current()
	return s.tables.Load().reusedUntil.Sub(s.cfg.Now())
}

// recent is like current, but can be a few seconds behind changes of keys and settings. Otherwise the reports of pods would
// make the leader divide a large pool again after each of many commands.
func (s *Shares) recent() map[uint32]*table {
	if t := s.tables.Load(); t != nil && s.cfg.Now().Before(t.reusedUntil) && !t.podChanges.Happened() {
		return t.byPool
	}
	return s.current()
}

func (s *Shares) current() map[uint32]*table {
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
	next := &tables{byPool: map[uint32]*table{}, changes: view.WatchShares(), podChanges: view.WatchPoolPods()}
	keys := 0
	for pool := range view.Pools() {
		if pods := slices.Collect(view.PoolPods(pool.GetId())); pool.GetSettings().GetCopies() > 0 || len(pods) > 0 {
			next.byPool[pool.GetId()] = s.tableOf(view, pool, pods, old.byPool[pool.GetId()])
			keys += len(next.byPool[pool.GetId()].keys)
		}
	}
	next.reusedUntil = s.cfg.Now().Add(scanPause(keys))
	s.tables.Store(next)
	return next.byPool
}

func (s *Shares) tableOf(view *fsm.View, pool *fsmpb.Pool, pods []*fsmpb.PoolPod, old *table) *table {
	keys := slices.Collect(view.SharedKeys(pool.GetId()))
	copies := int(pool.GetSettings().GetCopies())
	groups := pool.GetSettings().GetGroups()
	ready := slices.DeleteFunc(slices.Clone(pods), func(m *fsmpb.PoolPod) bool { return !isReady(m) })
	if old != nil && old.copies == copies && slices.Equal(old.groups, groups) && slices.EqualFunc(old.ready, ready, sameSeat) &&
		slices.EqualFunc(old.keys, keys, bytes.Equal) {
		return old
	}
	t := divide(keys, ready, copies, groups)
	if old == nil {
		return t
	}
	now := s.cfg.Now()
	t.former = map[podID]map[validator.PublicKey]time.Time{}
	for _, m := range pods {
		id := idOf(m.GetPod())
		former := map[validator.PublicKey]time.Time{}
		for key, at := range old.former[id] {
			if s.isRecent(at, now) {
				former[key] = at
			}
		}
		for _, key := range old.shares[id] {
			if !t.gives(id, validator.PublicKey(key)) {
				former[validator.PublicKey(key)] = now
			}
		}
		t.former[id] = former
	}
	return t
}

// sameSeat reports whether two records of a pod lead to the same shares. A pod's first attestation changes none.
func sameSeat(a, b *fsmpb.PoolPod) bool {
	return idOf(a.GetPod()) == idOf(b.GetPod()) && a.GetNode() == b.GetNode() && a.GetGroup() == b.GetGroup() &&
		a.GetMaxKeys() == b.GetMaxKeys() && hasFailed(a) == hasFailed(b)
}

// isRecent reports whether a key that left a share at this time may still be on its way to its next pod.
func (s *Shares) isRecent(at, now time.Time) bool { return now.Sub(at) < startEpochs*s.epoch }

// isOrWasInShare reports whether a key is or recently was in a pod's share. It spares a node the question to the leader during a
// usual handover.
func (s *Shares) isOrWasInShare(m *fsmpb.PoolPod, key validator.PublicKey) bool {
	id := idOf(m.GetPod())
	allows := func(t *table) bool {
		return t != nil && (t.gives(id, key) || s.isRecent(t.former[id][key], s.cfg.Now()))
	}
	// The last table comes first, because a large one takes too long to compute for a signature to wait.
	last := s.tables.Load()
	return last != nil && allows(last.byPool[m.GetPool()]) || allows(s.current()[m.GetPool()])
}

// Of returns the keys in a pod's share. Callers must not change them.
func (s *Shares) Of(m *fsmpb.PoolPod) [][]byte {
	if s == nil || m == nil {
		return nil
	}
	if t := s.current()[m.GetPool()]; t != nil {
		return t.shares[idOf(m.GetPod())]
	}
	return nil
}

func (s *Shares) slotAt(now time.Time) uint64 {
	return uint64(max(0, now.Sub(s.cfg.GenesisTime)/s.slot))
}

func (s *Shares) epochOf(slot uint64) uint64 { return slot / uint64(s.cfg.SlotsPerEpoch) } //nolint:gosec // positive

func (s *Shares) epochAt(now time.Time) uint64 { return s.epochOf(s.slotAt(now)) }
