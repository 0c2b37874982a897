package signer

import (
	"container/list"
	"context"
	"fmt"
	"runtime"
	"sync"
)

// turns divides the processors: by urgency, and within one urgency among the pods that wait, one after the other. A pod has only so
// many urgent turns in a slot, so one that floods the signer waits for itself.
type turns struct {
	mu     sync.Mutex
	free   int
	queues [urgencies]queue
	slot   uint64
	used   map[string]*[urgencies]int // in that slot, by UID
}

// queue has the waiting signatures of one urgency.
type queue struct {
	pods map[string]*list.List // UID → chan struct{} of each waiting signature
	next list.List             // UIDs of those pods
}

func newTurns() *turns {
	t := &turns{free: runtime.GOMAXPROCS(0), used: make(map[string]*[urgencies]int)}
	for i := range t.queues {
		t.queues[i].pods = make(map[string]*list.List)
	}
	return t
}

// enter waits for the pod's turn in the present slot. leave ends it.
func (t *turns) enter(ctx context.Context, uid string, u urgency, slot uint64) (leave func(), err error) {
	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return t.leave, nil
	}
	turn := make(chan struct{})
	q := &t.queues[t.allowed(uid, u, slot)]
	waiting := q.pods[uid]
	if waiting == nil {
		waiting = list.New()
		q.pods[uid] = waiting
		q.next.PushBack(uid)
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
		waiting.Remove(place) // pass skips pods without waiting signatures
		t.mu.Unlock()
	}
	return nil, fmt.Errorf("waiting for a processor: %w", ctx.Err())
}

// allowed counts a turn, and returns the lowest urgency if the pod has had too many.
func (t *turns) allowed(uid string, u urgency, slot uint64) urgency {
	if slot != t.slot {
		t.slot = slot
		clear(t.used)
	}
	if t.used[uid] == nil {
		t.used[uid] = new([urgencies]int)
	}
	if t.used[uid][u]++; t.used[uid][u] > turnsPerSlot[u] {
		return later
	}
	return u
}

func (t *turns) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.queues {
		if t.queues[i].pass() {
			return
		}
	}
	t.free++
}

// pass gives the turn to the next pod, and reports whether one was waiting.
func (q *queue) pass() bool {
	for front := q.next.Front(); front != nil; front = q.next.Front() {
		uid, _ := q.next.Remove(front).(string)
		waiting := q.pods[uid]
		first := waiting.Front()
		if first == nil {
			delete(q.pods, uid)
			continue
		}
		turn, _ := waiting.Remove(first).(chan struct{})
		if waiting.Len() == 0 {
			delete(q.pods, uid)
		} else {
			q.next.PushBack(uid)
		}
		close(turn)
		return true
	}
	return false
}
