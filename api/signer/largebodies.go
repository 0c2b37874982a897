package signer

import (
	"context"
	"fmt"
	"sync"
)

const (
	// largeBody is beyond what any message but a proposer's own payload needs.
	largeBody = 64 << 10
	// largeBodiesPerCaller may be in memory at once.
	largeBodiesPerCaller = 4
)

// largeBodies lets a caller with many large requests wait for itself.
type largeBodies struct {
	mu      sync.Mutex
	callers map[string]*largeBodiesOf
}

type largeBodiesOf struct {
	slots chan struct{}
	users int // that hold a slot or wait for one
}

// enter waits for one of the caller's slots; leave frees it.
func (l *largeBodies) enter(ctx context.Context, caller string) (leave func(), err error) {
	l.mu.Lock()
	if l.callers == nil {
		l.callers = make(map[string]*largeBodiesOf)
	}
	own := l.callers[caller]
	if own == nil {
		own = &largeBodiesOf{slots: make(chan struct{}, largeBodiesPerCaller)}
		l.callers[caller] = own
	}
	own.users++
	l.mu.Unlock()
	done := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		own.users--
		if own.users == 0 {
			delete(l.callers, caller)
		}
	}
	select {
	case own.slots <- struct{}{}:
		return func() {
			<-own.slots
			done()
		}, nil
	case <-ctx.Done():
		done()
		return nil, fmt.Errorf("%w: the caller has too many large requests: %w", errBody, ctx.Err())
	}
}
