package shares

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Coverage is the leader's view of whether each key of a shared pool is loaded by enough working
// pods. A pod is working if it is healthy and attests. Keys that are paused or known to have no
// validator duties are left out.
type Coverage struct {
	Pool string `json:"pool"`
	// Unserved counts the keys that are loaded by no working pod. Lacking counts the keys that have
	// fewer copies on working pods than the pool requires.
	Unserved int `json:"unserved,omitempty"`
	Lacking  int `json:"lacking,omitempty"`
	// OneGroup counts the keys that depend on a single group of pods, because all working pods with
	// the key are in that group. It is 0 if the pool does not divide its pods into groups.
	OneGroup int `json:"oneGroup,omitempty"`
	// Loaded maps a pod's UID to the number of keys that its validator client has loaded. Working
	// has the UIDs of the pods that are healthy and attest.
	Loaded  map[string]int  `json:"loaded,omitempty"`
	Working map[string]bool `json:"working,omitempty"`
	// Results has the record of each pod, by NAMESPACE/NAME/UID. Callers must not change the
	// records.
	Results map[string]*Results `json:"results,omitempty"`
}

// ResultsOf returns the record of a pod, or nil if there is none.
func (c *Coverage) ResultsOf(p *fsmpb.Pod) *Results { return c.Results[podIDOf(p).String()] }

// stableCacheFactor extends the cache lifetime of a large pool's [Coverage] while its pods and
// their keys are unchanged. It multiplies scanPause, the minimum time between two scans of the
// pool's keys. The longer lifetime is acceptable, because the counts can then change only if
// signing is paused or a validator's status changes.
const stableCacheFactor = 16

// countedCoverage is a cached [Coverage]. It is valid for at least one slot, unless a pod or the
// assignment of keys to pods (table) changes.
type countedCoverage struct {
	Coverage

	at      time.Time
	table   *assignmentTable
	changes uint64
}

func (c countedCoverage) outdated(table *assignmentTable, changes uint64, now time.Time, slot time.Duration) bool {
	age := now.Sub(c.at)
	pause := scanPause(len(table.keys))
	if age < pause {
		return false
	}
	return c.table != table || c.changes != changes || age >= max(slot, stableCacheFactor*pause)
}

// Coverage returns, for each shared pool, how well its keys are served. It returns nil unless this
// node has been the leader long enough to have a report from every pod.
func (s *Shares) Coverage() (list []Coverage) {
	if s == nil {
		return nil
	}
	t := s.tracker.Load()
	now := s.cfg.Now()
	if t == nil || now.Sub(t.began) < max(minSilence, s.slot/2) {
		return nil
	}
	tables := s.recentTables()
	view := t.session.View()
	t.counting.Lock()
	defer t.counting.Unlock()
	t.mu.Lock()
	changes := t.changes
	t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(tables)) {
		if t.coverage[id].outdated(tables[id], changes, now, t.slot) {
			t.coverage[id] = countedCoverage{t.countCoverage(view, id, tables[id], now), now, tables[id], changes}
		}
		list = append(list, t.coverage[id].Coverage)
	}
	return list
}

// copiesOfKey counts the pods that serve a key.
type copiesOfKey struct {
	pods       int
	firstGroup string
	twoGroups  bool
	// hasFaultless is true if one of the pods has no fault. best is the record of the only
	// faultless pod. If no pod is faultless, it is the record of the only pod. It is nil if several
	// pods qualify.
	hasFaultless bool
	best         *Results
}

func (c copiesOfKey) withPod(group string, r *Results, state results.State) copiesOfKey {
	faultless := state.May().Relieve
	if c.pods == 0 || (faultless && !c.hasFaultless) {
		c.best = r
		c.hasFaultless = faultless
	} else if faultless == c.hasFaultless {
		c.best = nil
	}
	if c.pods == 0 {
		c.firstGroup = group
	}
	c.twoGroups = c.twoGroups || group != c.firstGroup
	c.pods++
	return c
}

func (t *podTracker) countCoverage(view *fsm.View, pool uint32, table *assignmentTable, now time.Time) Coverage {
	c := Coverage{
		Pool:    view.PoolName(pool),
		Loaded:  map[string]int{},
		Working: map[string]bool{},
		Results: map[string]*Results{},
	}
	copies := make(map[validator.PublicKey]copiesOfKey, len(table.keys))
	for m := range view.PoolPods(pool) {
		p := t.servingPod(view, m, now)
		p.results.GoesLast = p.results.GoesLast && table.copies > 1
		c.addPod(view, m, p, table.groupOf(m), copies)
	}
	for _, key := range table.keys {
		n := copies[validator.PublicKey(key)]
		if n.pods < table.copies && view.Key(key).GetHolder() != nil {
			n = n.withPod("", &Results{}, results.Sound)
		}
		if n.best != nil {
			n.best.SoleKeys++
		}
		lacking := n.pods < table.copies
		oneGroup := len(table.groups) > 0 && n.pods > 0 && !n.twoGroups
		fullyCovered := !lacking && !oneGroup
		if fullyCovered || duty.OfKey(view, key).Excuse != "" {
			continue
		}
		if n.pods == 0 {
			c.Unserved++
		}
		if lacking {
			c.Lacking++
		}
		if oneGroup {
			c.OneGroup++
		}
	}
	return c
}

// servingPod is a copy of what the leader knows about a pod. Counting works on the copy without the
// tracker's lock, so that a large pool blocks no report and no duty.
type servingPod struct {
	state results.State
	// loaded lists the keys that the pod has loaded and uses. unused counts its other loaded keys.
	loaded  []validator.PublicKey
	unused  int
	results *Results
}

func (t *podTracker) servingPod(view *fsm.View, m *fsmpb.PoolPod, now time.Time) servingPod {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.pod(m, now)
	_, state := t.stateOf(view, m)
	serving := servingPod{state: state, loaded: make([]validator.PublicKey, 0, len(p.keys)), results: new(p.results)}
	for key, k := range p.keys {
		switch {
		case !k.loaded, !p.live:
		case k.isUnused():
			serving.unused++
		default:
			serving.loaded = append(serving.loaded, key)
		}
	}
	return serving
}

// addPod adds one pod's loaded keys to c and to the per-key counts in copies. The pod counts as a
// copy of a key only if it is healthy. If the key's validator is active, the pod must also be
// attesting.
func (c *Coverage) addPod(
	view *fsm.View, m *fsmpb.PoolPod, p servingPod, group string, copies map[validator.PublicKey]copiesOfKey,
) {
	uid := m.GetPod().GetUid()
	c.Results[podIDOf(m.GetPod()).String()] = p.results
	if loaded := len(p.loaded) + p.unused; loaded > 0 {
		c.Loaded[uid] += loaded
	}
	may := p.state.May()
	if !may.TakeKeys {
		return
	}
	if may.Work {
		c.Working[uid] = true
	}
	for i, key := range p.loaded {
		if may.Work || !duty.OfKey(view, p.loaded[i][:]).IsActive() {
			copies[key] = copies[key].withPod(group, p.results, p.state)
		}
	}
}
