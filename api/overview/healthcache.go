package overview

import (
	"iter"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// reusePerKey sets how long results are cached: this long for each key in use beyond the first
	// rowsWithoutReuse keys. With 100,000 keys that makes about ten seconds. Pauses and attention
	// items are not delayed by this cache.
	reusePerKey = 100 * time.Microsecond
	// unwatchedFactor is how much more rarely results are counted while no request needs them.
	unwatchedFactor = 6
)

func (sc *stateScan) resultsLifetime() time.Duration {
	keys := 0
	for _, n := range sc.namespaces {
		keys += n.served
	}
	return time.Duration(keys-rowsWithoutReuse) * reusePerKey
}

// resultsCache keeps the results of pods and pools in a large cluster. They are the same for all
// callers.
type resultsCache struct {
	mu    sync.Mutex
	since time.Time
	byID  map[resultsID]keyResults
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
func (e *healthEvaluator) resultsOfKeys(id resultsID, keys iter.Seq[[]byte], u *keyUser) keyResults {
	c := &e.service.resultsCache
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil || e.resultsReuse <= 0 || e.at.Sub(c.since) >= e.resultsReuse {
		c.byID = make(map[resultsID]keyResults)
		c.since = e.at
	}
	r, known := c.byID[id]
	if known {
		return r
	}
	for pubkey := range keys {
		// A key that a pod still holds in a shared pool counts for that pod.
		if k := e.view.Key(pubkey); k != nil && (id.pod != "" || k.GetState() != keyStateHeld) {
			r = r.plus(e.resultOf(k, u))
		}
	}
	r = r.withUnlisted(u.onChain)
	c.byID[id] = r
	return r
}

// recentPauses says when each pause of the last few epochs was last seen, by the name of its
// target. This gives a resumed key as much time to attest as a new key.
type recentPauses map[string]time.Time

// lastPauseOf returns when one of the targets was last paused, or the zero time.
func (p recentPauses) lastPauseOf(targets ...*fsmpb.PauseTarget) (last time.Time) {
	for i := 0; len(p) > 0 && i < len(targets); i++ {
		last = laterOf(last, p[fsm.TargetName(targets[i])])
	}
	return last
}

// updated adds the present pauses, and those that the audit records show as resumed. A node that
// has restarted has seen nothing else of the latter.
func (p recentPauses) updated(view *fsm.View, resumed recentPauses, now time.Time, epoch time.Duration) recentPauses {
	seen := make(recentPauses)
	for _, pauses := range []recentPauses{p, resumed} {
		for name, at := range pauses {
			if now.Sub(at) < (silentEpochs+1)*epoch {
				seen[name] = laterOf(seen[name], at)
			}
		}
	}
	for pause := range view.Pauses() {
		seen[fsm.TargetName(pause.GetTarget())] = now
	}
	return seen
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
func (c *stateChanges) fillInSince(list []judgedObject, now time.Time, isComplete, isCatchingUp bool) {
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

func (c *stateChanges) record(list []judgedObject, now time.Time) {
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

// watchHealth evaluates health in the background, so that changes of state are noticed between
// requests.
func (s *Service) watchHealth(last *fullOverview) {
	s.healthChanges.mu.Lock()
	isDue := last.at.Sub(s.healthChanges.recordedAt) >= unwatchedFactor*last.resultsReuse
	s.healthChanges.mu.Unlock()
	if isDue && !last.unused.Validators {
		s.Health(access.Caller{Role: access.RoleViewer}, Filter{})
	}
}
