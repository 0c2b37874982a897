package ratelimit

import "sync"

// Quota limits how much of a resource each user, identified by a name, can hold at one time. It never makes a caller wait,
// because waiting callers use resources too.
type Quota struct {
	limit int64

	mu   sync.Mutex
	used map[string]int64
}

// NewQuota creates a quota that gives each name up to limit units.
func NewQuota(limit int64) *Quota { return &Quota{limit: limit, used: make(map[string]int64)} }

// Take reserves an amount for the name, unless that would exceed the limit. After a success, the caller must call release
// exactly once.
func (q *Quota) Take(name string, amount int64) (release func(), ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if amount > q.limit-q.used[name] {
		return nil, false
	}
	q.used[name] += amount
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.used[name] -= amount
		if q.used[name] == 0 {
			delete(q.used, name)
		}
	}, true
}
