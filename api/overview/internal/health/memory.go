package health

import (
	"iter"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

const (
	// reusePerKey sets how long results are cached: this long for each key in use beyond the first
	// RowsWithoutReuse keys. With 100,000 keys that makes about ten seconds. Pauses and attention
	// items are not delayed by this cache.
	reusePerKey = 100 * time.Microsecond
	// unwatchedFactor is how much more rarely results are counted while no request needs them.
	unwatchedFactor = 6
)

// Memory is what evaluators share. The zero value is ready, and it is safe for concurrent use.
type Memory struct {
	results resultsCache
	changes stateChanges
}

// IsDue reports whether all objects should be evaluated although no request needs them, so that
// changes of state are noticed.
func (m *Memory) IsDue(f *facts.Facts) bool {
	m.changes.mu.Lock()
	defer m.changes.mu.Unlock()
	return !f.Unused.Validators && f.At.Sub(m.changes.recordedAt) >= unwatchedFactor*resultsLifetime(f)
}

// resultsLifetime returns how long the cached results of pods and pools stay valid. In a small
// cluster it is zero or negative, so nothing is cached.
func resultsLifetime(f *facts.Facts) time.Duration {
	return time.Duration(f.KeysInUse-facts.RowsWithoutReuse) * reusePerKey
}

// ResultsCache keeps the results of pods and pools in a large cluster. They are the same for all
// callers.
type resultsCache struct {
	mu    sync.Mutex
	since time.Time
	byID  map[resultsID]duty.KeyResults
}

// resultsID is the key of the cache. It changes when a pod is replaced or its number of keys
// changes. For a pool, the field pod is empty.
type resultsID struct {
	pool     uint32
	pod, uid string
	keys     int
	remote   bool
}

// resultsOfKeys sums up the results of the keys, which must all have the user u.
func (e *Evaluator) resultsOfKeys(id resultsID, keys iter.Seq[[]byte], u *duty.User) duty.KeyResults {
	c := &e.memory.results
	c.mu.Lock()
	defer c.mu.Unlock()
	if reuse := resultsLifetime(e.Facts); c.byID == nil || reuse <= 0 || e.At.Sub(c.since) >= reuse {
		c.byID = make(map[resultsID]duty.KeyResults)
		c.since = e.At
	}
	r, known := c.byID[id]
	if known {
		return r
	}
	for pubkey := range keys {
		// A key that a pod still holds in a shared pool counts for that pod.
		if k := e.View.Key(pubkey); k != nil && (id.pod != "" || k.GetState() != fsmpb.KeyState_KEY_STATE_HELD) {
			r = r.Plus(e.ResultOf(k, u))
		}
	}
	r = r.WithUnlisted(u.OnChain)
	c.byID[id] = r
	return r
}

// stateChanges remembers when this node saw pools and pods change their state. It provides the
// start time of states for which none is stored, such as "working".
type stateChanges struct {
	mu         sync.Mutex
	recordedAt time.Time
	last       map[objectID]stateChange
}

type objectID struct {
	kind            wire.ObjectKind
	namespace, name string
}

type stateChange struct {
	state wire.HealthState
	since time.Time
}

// fillInSince fills in the missing start times of the objects' states. If the list has all pools
// and pods, it first records which states have changed. While the node catches up, it forgets
// them instead, because what changes then has changed earlier in the cluster.
func (c *stateChanges) fillInSince(list []grid.Object, now time.Time, isComplete, isCatchingUp bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isCatchingUp {
		c.last = nil
	} else if isComplete && !now.Before(c.recordedAt) {
		c.record(list, now)
	}
	for i := range list {
		o := &list[i]
		last := c.last[objectID{o.Kind, o.Namespace, o.Name}]
		if o.Health.Since.IsZero() && last.state == o.Health.State {
			o.Health.Since = last.since
		}
	}
}

func (c *stateChanges) record(list []grid.Object, now time.Time) {
	before := c.last
	c.last = make(map[objectID]stateChange, len(list))
	c.recordedAt = now
	for _, o := range list {
		id := objectID{o.Kind, o.Namespace, o.Name}
		last, known := before[id]
		// If the previous state was unknown, the new state may have begun long ago, so it gets no
		// start time.
		if known && last.state != o.Health.State && last.state != wire.HealthStateUnknown {
			last.since = now.UTC()
		} else if last.state != o.Health.State {
			last.since = time.Time{}
		}
		last.state = o.Health.State
		c.last[id] = last
	}
}
