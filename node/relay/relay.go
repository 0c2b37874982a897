// Package relay has the rule for facts that members keep in memory and pass on to each other: of
// two facts about one subject the newer wins, and every fact expires. Such a fact survives a rolling
// restart without a write to the Raft log, and is lost only if all members stop at once.
package relay

import (
	"maps"
	"math"
	"sync"
	"time"
)

// Forever is the lifetime of a fact that ends only with [Table.Forget].
const Forever = time.Duration(math.MaxInt64)

// Fact is a value that was true at some time.
type Fact[V any] struct {
	Value    V
	At       time.Time
	Lifetime time.Duration
}

// isValid also refuses a fact that is dated more than its lifetime ahead. It comes from a wrong
// clock, and would win against every true one.
func (f Fact[V]) isValid(now time.Time) bool {
	return !f.At.IsZero() && now.Sub(f.At).Abs() < f.Lifetime
}

// Table has the newest fact about each subject. The zero value is ready, and it is safe for
// concurrent use.
type Table[K comparable, V any] struct {
	// Limit is the number of subjects beyond which new ones are ignored. 0 means no limit.
	Limit int

	mu    sync.Mutex
	facts map[K]Fact[V]
}

// Add keeps a fact, unless it has expired or the table has a newer one.
func (t *Table[K, V]) Add(subject K, f Fact[V], now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, exists := t.facts[subject]
	isFull := !exists && t.Limit > 0 && len(t.facts) >= t.Limit
	if isFull || !f.isValid(now) || (old.isValid(now) && old.At.After(f.At)) {
		return
	}
	if t.facts == nil {
		t.facts = make(map[K]Fact[V])
	}
	t.facts[subject] = f
}

// Get returns the fact about a subject, or the zero value.
func (t *Table[K, V]) Get(subject K, now time.Time) Fact[V] {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.facts[subject]; f.isValid(now) {
		return f
	}
	return Fact[V]{}
}

// Values removes the expired facts, and returns the values of the others in no particular order.
func (t *Table[K, V]) Values(now time.Time) (values []V) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.facts, func(_ K, f Fact[V]) bool { return !f.isValid(now) })
	for _, f := range t.facts {
		values = append(values, f.Value)
	}
	return values
}

// Forget removes the facts for which isObsolete returns true.
func (t *Table[K, V]) Forget(isObsolete func(K, Fact[V]) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.facts, isObsolete)
}

// Time is a fact without a value: when something last happened.
func Time(at time.Time, lifetime time.Duration) Fact[struct{}] {
	return Fact[struct{}]{At: at, Lifetime: lifetime}
}

// Of returns a fact with a value.
func Of[V any](value V, at time.Time, lifetime time.Duration) Fact[V] {
	return Fact[V]{value, at, lifetime}
}
