package signer

import (
	"context"
	"fmt"
	"sync"
)

const (
	// largeBody is the size in bytes above which a body counts as large. Only a request with an execution payload that the
	// block proposer built itself is larger.
	largeBody = 64 << 10
	// largeBodiesPerCaller is how many large bodies are read from one caller at the same time.
	largeBodiesPerCaller = 4
)

// largeBodies limits the large requests of each caller separately, so that a caller with many of them delays only itself.
type largeBodies struct {
	mu      sync.Mutex
	callers map[string]*largeBodiesOf
}

type largeBodiesOf struct {
	slots chan struct{}
	users int // users counts the requests that hold a slot or wait for one.
}

// enter blocks until the caller may send another large body. Call the returned function when the body has been read.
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
