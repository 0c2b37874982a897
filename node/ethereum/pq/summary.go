package pq

import (
	"maps"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Summary counts the validators of each pool by their status. It is shared, and never modified.
type Summary struct {
	// Pools is by pool ID, and omits pools without validators.
	Pools map[uint32]*PoolSummary

	incoming map[string]uint64
}

// PoolSummary counts the validators of one pool.
type PoolSummary struct {
	States map[State]int
	// Ready and Missing count by [Status.IsReady] and [Status.IsMissing].
	Ready, Missing int
	Problems       map[*Problem]Affected
}

// Affected counts the validators with one problem, and has the first of them.
type Affected struct {
	Count  int
	First  *fsmpb.Key
	Status Status
}

// Summarize visits all keys.
func Summarize(view *fsm.View) *Summary {
	j := NewJudge(view)
	summary := &Summary{Pools: make(map[uint32]*PoolSummary), incoming: j.incoming}
	for k := range view.Keys(nil) {
		s := j.StatusOf(k)
		if s.State == "" {
			continue
		}
		pool := summary.Pools[fsm.PoolID(k)]
		if pool == nil {
			pool = &PoolSummary{States: make(map[State]int), Problems: make(map[*Problem]Affected)}
			summary.Pools[fsm.PoolID(k)] = pool
		}
		pool.add(k, s)
	}
	return summary
}

func (p *PoolSummary) add(k *fsmpb.Key, s Status) {
	p.States[s.State]++
	if s.IsReady() {
		p.Ready++
	} else if s.IsMissing() {
		p.Missing++
	}
	if s.Problem == nil {
		return
	}
	affected, isKnown := p.Problems[s.Problem]
	if !isKnown {
		affected = Affected{First: k, Status: s}
	}
	affected.Count++
	p.Problems[s.Problem] = affected
}

// WithoutFinal counts the validators in use whose last request is not final, or that have none.
func (p *PoolSummary) WithoutFinal() (n int) {
	for state, count := range p.States {
		if state.LacksFinal() {
			n += count
		}
	}
	return n
}

// Judge returns a judge that takes the sums of the consolidations from the summary. Without them,
// each page of a list would visit the sources of all its targets.
func (s *Summary) Judge(view *fsm.View) *Judge {
	j := NewJudge(view)
	maps.Copy(j.incoming, s.incoming)
	return j
}

// IsUsed reports whether the cluster has a post-quantum key, or knows of a request.
func IsUsed(view *fsm.View) bool {
	for range view.PQKeys() {
		return true
	}
	for range view.PQValidators() {
		return true
	}
	return false
}

const (
	// A summary that took longer than cheapSummary stays recent for reuseFactor times as long.
	cheapSummary = 10 * time.Millisecond
	reuseFactor  = 50
	maxReuse     = time.Minute
)

// Counter keeps a summary until the state changes. The zero value is ready to use.
type Counter struct {
	mu          sync.Mutex
	last        *Summary
	changes     fsm.Changes
	recentUntil time.Time
}

// Exact returns the summary of the view, or of a later one.
func (c *Counter) Exact(view *fsm.View) *Summary { return c.summary(view, false) }

// Recent is like [Counter.Exact], but in a large cluster its result can be seconds old. That bounds
// the share of processor time that frequent callers take.
func (c *Counter) Recent(view *fsm.View) *Summary { return c.summary(view, true) }

func (c *Counter) summary(view *fsm.View, mayBeOld bool) *Summary {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if c.last != nil && (!c.changes.Happened() || (mayBeOld && began.Before(c.recentUntil))) {
		return c.last
	}
	c.last = Summarize(view)
	c.changes = view.WatchPQProgress()
	c.recentUntil = began
	if took := time.Since(began); took > cheapSummary {
		c.recentUntil = began.Add(min(reuseFactor*took, maxReuse))
	}
	return c.last
}
