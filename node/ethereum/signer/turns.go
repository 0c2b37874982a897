package signer

import (
	"container/list"
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// turns divides the processors: by urgency, and within one urgency among the pods that wait, one after the other. A pod has only so
// many urgent turns in a slot, so one that floods the signer waits for itself.
type turns struct {
	mu   sync.Mutex
	free int
	// bulk is how many more selection proofs and signatures for later may run. They come by the thousand, and leave half of the
	// processors to Raft and to requests that have not been read yet.
	bulk   int
	queues [urgencies]queue
	slot   uint64
	used   map[string]*[urgencies]int // in that slot, by UID

	waiting [urgencies]atomic.Int64
}

// allPauses limits the total time that pauses add to a queued signature: signer-proxy gives a node one second.
const allPauses = 500 * time.Millisecond

// queue has the waiting signatures of one urgency.
type queue struct {
	pods map[string]*list.List // UID → chan struct{} of each waiting signature
	next list.List             // UIDs of those pods
}

func newTurns() *turns {
	t := &turns{free: runtime.GOMAXPROCS(0), bulk: max(1, runtime.GOMAXPROCS(0)/2), used: make(map[string]*[urgencies]int)}
	for i := range t.queues {
		t.queues[i].pods = make(map[string]*list.List)
	}
	return t
}

// enter waits for the pod's turn in the present slot. leave ends it: it frees the processor at once, and the place of bulk work
// after a pause.
func (t *turns) enter(ctx context.Context, uid string, u urgency, slot uint64) (leave func(pause time.Duration), err error) {
	leave = func(pause time.Duration) {
		if pause == 0 {
			t.release(1, u.bulk())
			return
		}
		t.release(1, 0)
		time.AfterFunc(min(pause, allPauses/time.Duration(1+t.waiting[later].Load())), func() { t.release(0, u.bulk()) })
	}
	t.mu.Lock()
	if t.open(u) {
		t.bulk -= u.bulk()
		t.free--
		t.mu.Unlock()
		return leave, nil
	}
	turn := make(chan struct{})
	u = t.allowed(uid, u, slot)
	q := &t.queues[u]
	waiting := q.pods[uid]
	if waiting == nil {
		waiting = list.New()
		q.pods[uid] = waiting
		q.next.PushBack(uid)
	}
	place := waiting.PushBack(turn)
	t.waiting[u].Add(1)
	defer t.waiting[u].Add(-1)
	t.mu.Unlock()
	select {
	case <-turn:
		return leave, nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	select {
	case <-turn: // meanwhile
		t.mu.Unlock()
		leave(0)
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
	t.used[uid][u]++
	if t.used[uid][u] > turnsPerSlot[u] {
		return later
	}
	return u
}

// open reports whether a signature can begin.
func (t *turns) open(u urgency) bool { return t.free > 0 && t.bulk >= u.bulk() }

func (t *turns) release(free, bulk int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free += free
	t.bulk += bulk
	for u := range urgencies {
		for t.open(u) && t.queues[u].pass() {
			t.bulk -= u.bulk()
			t.free--
		}
	}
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
