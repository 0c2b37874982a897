package ratelimit

import (
	"context"
	"sync"
)

// Quota limits how much of a resource each user, identified by a name, can hold at one time. It
// never makes a caller wait, because waiting callers use resources too.
type Quota struct {
	limit int64

	mu   sync.Mutex
	used map[string]int64
}

// NewQuota creates a quota that gives each name up to limit units.
func NewQuota(limit int64) *Quota { return &Quota{limit: limit, used: make(map[string]int64)} }

// Take reserves an amount for the name, unless that would exceed the limit. After a success, the
// caller must call release exactly once.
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

// Slots is a set of semaphores, one for each name, such as a caller or an address. A busy caller
// therefore delays only itself.
type Slots struct {
	size int

	mu    sync.Mutex
	byKey map[string]*semaphore
}

type semaphore struct {
	slots chan struct{}
	users int // users counts the callers that hold a slot or wait for one.
}

// NewSlots creates a set of semaphores with size slots each.
func NewSlots(size int) *Slots { return &Slots{size: size, byKey: make(map[string]*semaphore)} }

// Enter waits for a free slot in the named semaphore. It returns the context's error if the context
// ends first. After a success, the caller must call leave exactly once.
func (s *Slots) Enter(ctx context.Context, name string) (leave func(), err error) {
	own := s.use(name)
	select {
	case own.slots <- struct{}{}:
		return func() {
			<-own.slots
			s.drop(name, own)
		}, nil
	case <-ctx.Done():
		s.drop(name, own)
		return nil, ctx.Err()
	}
}

func (s *Slots) use(name string) *semaphore {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.byKey[name]
	if own == nil {
		own = &semaphore{slots: make(chan struct{}, s.size)}
		s.byKey[name] = own
	}
	own.users++
	return own
}

func (s *Slots) drop(name string, own *semaphore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own.users--
	if own.users == 0 {
		delete(s.byKey, name)
	}
}
