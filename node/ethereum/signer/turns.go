package signer

import (
	"container/list"
	"context"
	"fmt"
	"runtime"
	"sync"
)

// turns divides the processors between pods: one that floods the signer waits for itself. Each
// pod with waiting signatures has its turn after all others had theirs.
type turns struct {
	mu   sync.Mutex
	free int
	pods map[string]*list.List // UID → chan struct{} of each waiting signature
	next *list.List            // UIDs of those pods
}

func newTurns() *turns {
	return &turns{free: runtime.GOMAXPROCS(0), pods: make(map[string]*list.List), next: list.New()}
}

// enter waits for the pod's turn. leave ends it.
func (t *turns) enter(ctx context.Context, uid string) (leave func(), err error) {
	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return t.leave, nil
	}
	turn := make(chan struct{})
	waiting := t.pods[uid]
	if waiting == nil {
		waiting = list.New()
		t.pods[uid] = waiting
		t.next.PushBack(uid)
	}
	place := waiting.PushBack(turn)
	t.mu.Unlock()
	select {
	case <-turn:
		return t.leave, nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	select {
	case <-turn: // meanwhile
		t.mu.Unlock()
		t.leave()
	default:
		waiting.Remove(place) // leave skips pods without waiting signatures
		t.mu.Unlock()
	}
	return nil, fmt.Errorf("waiting for a processor: %w", ctx.Err())
}

func (t *turns) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for front := t.next.Front(); front != nil; front = t.next.Front() {
		uid, _ := t.next.Remove(front).(string)
		waiting := t.pods[uid]
		first := waiting.Front()
		if first == nil {
			delete(t.pods, uid)
			continue
		}
		turn, _ := waiting.Remove(first).(chan struct{})
		if waiting.Len() == 0 {
			delete(t.pods, uid)
		} else {
			t.next.PushBack(uid)
		}
		close(turn)
		return
	}
	t.free++
}
