package signer

import (
	"container/list"
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// scheduler decides which signing request gets a processor next. A turn is the right to compute one
// signature.
//
// Every turn needs one of the GOMAXPROCS processors. Messages that clients request by the thousand
// are bulk work (see [urgency.bulk]), and also need a permit, called a bulk slot. There are half as
// many bulk slots as processors, but at least one. That leaves processors for Raft and for requests
// that have not been read yet.
//
// A duty is any request that is not bulk work. It spends most of its time getting the leader's
// decision, which is slower when all processors are busy. So requests of the lowest urgency are
// held back while a duty is in progress (from beginUrgent to endUrgent). These holds last at most
// holdPerSlot in each slot. A request that is held back waits as if no resources were free.
//
// A request is in one of these states:
//
//	waiting    It is in the queue of its urgency, and holds nothing.
//	running    It holds a processor, and a bulk slot if it is bulk work.
//	done       It holds nothing.
//
// The transitions are:
//
//	new → running      The resources that the request needs are free (acquire).
//	new → waiting      They are not free. If the pod has used up its quota (turnsPerSlot), the
//	                   request gets the lowest urgency, and is bulk work from then on.
//	waiting → running  Resources are released or a hold ends, and the request is the next one that
//	                   can run (grant).
//	waiting → done     The request's context ends.
//	running → done     The caller calls leave.
//
// These invariants hold whenever the mutex is not held:
//
//  1. freeProcessors plus the number of running requests is the number of processors.
//  2. freeBulkSlots plus the number of running bulk requests is the number of bulk slots.
//  3. No request waits while the resources that it needs are free. So a new request that runs
//     immediately overtakes no request that could have run. The one exception is the instant before
//     holdTimer fires.
//
// Waiting requests run in the order of their urgency, except that bulk work is skipped while no
// bulk slot is free. Within one urgency, the pods are served round-robin, and each pod's requests
// in the order of their arrival. Together with the quota, this ensures that a pod that floods the
// signer mainly delays itself.
type scheduler struct {
	mu sync.Mutex
	// freeProcessors is the number of processors that are not in use.
	freeProcessors int
	// freeBulkSlots is the number of free bulk slots, the permits that limit how many high-volume
	// requests are signed at once.
	freeBulkSlots int
	queues        [urgencyCount]queue
	// urgentInProgress is the number of urgent requests in progress, that is, between beginUrgent
	// and endUrgent.
	urgentInProgress int
	// holdUntil is the time until which requests of the lowest urgency are held back. It is in the
	// past if they are not. holdTimer grants turns at that time.
	holdUntil time.Time
	holdTimer *time.Timer
	// slot is the beacon chain slot to which the fields below belong.
	slot uint64
	// holdLeft is how much of holdPerSlot is still available in this slot.
	holdLeft time.Duration
	// used counts the requests of each pod that had to wait, by the pod's name and by urgency.
	used map[string]*[urgencyCount]int
}

// queue holds the waiting requests of one urgency.
type queue struct {
	// pods maps a pod's name to its waiting requests, oldest first. Each is a chan struct{} that is
	// closed to grant the turn.
	pods map[string]*list.List
	// next lists the names in pods, in the order in which the pods get their turns.
	next list.List
}

func newScheduler() *scheduler {
	s := &scheduler{
		freeProcessors: runtime.GOMAXPROCS(0),
		freeBulkSlots:  max(1, runtime.GOMAXPROCS(0)/2),
		used:           make(map[string]*[urgencyCount]int),
	}
	s.holdLeft = holdPerSlot
	for i := range s.queues {
		s.queues[i].pods = make(map[string]*list.List)
	}
	return s
}

// acquire blocks until a request of the named pod may use a processor to compute a signature. slot
// is the current beacon chain slot. After a success, the caller must call leave exactly once to
// release the processor.
//
// pod is the pod's full name. It has no UID, because a caller can claim any UID, even another pod's
// UID.
func (s *scheduler) acquire(ctx context.Context, pod string, u urgency, slot uint64) (leave func(), err error) {
	// The closure deliberately reads u when it is called. chargeQuota below may lower the urgency,
	// and the final urgency determines which resources the request takes and must release.
	leave = func() { s.release(u) }
	s.mu.Lock()
	if s.available(u) {
		s.freeBulkSlots -= u.bulk()
		s.freeProcessors--
		s.mu.Unlock()
		if u == voteUrgency {
			// The leader's decision wakes a whole batch of requests at once. Yield, so that the
			// other requests enter the scheduler's queue. Otherwise each would find a free
			// processor when Go runs it, and Raft's next heartbeat would have to wait for all their
			// signatures.
			runtime.Gosched()
		}
		return leave, nil
	}
	turn := make(chan struct{})
	u = s.chargeQuota(pod, u, slot)
	q := &s.queues[u]
	waiting := q.pods[pod]
	if waiting == nil {
		waiting = list.New()
		q.pods[pod] = waiting
		q.next.PushBack(pod)
	}
	place := waiting.PushBack(turn)
	s.mu.Unlock()
	select {
	case <-turn:
		return leave, nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	select {
	case <-turn: // The turn was granted while the context ended.
		s.mu.Unlock()
		leave()
	default:
		waiting.Remove(place) // If the pod's list is now empty, grantNext drops it.
		s.mu.Unlock()
	}
	return nil, fmt.Errorf("waiting for a processor: %w", ctx.Err())
}

// chargeQuota counts a waiting request against the pod's quota for the slot. It returns u while the
// pod is within its quota, and the lowest urgency once the pod exceeds it.
func (s *scheduler) chargeQuota(pod string, u urgency, slot uint64) urgency {
	s.resetForSlot(slot)
	if s.used[pod] == nil {
		s.used[pod] = new([urgencyCount]int)
	}
	s.used[pod][u]++
	if s.used[pod][u] > turnsPerSlot[u] {
		return lowestUrgency
	}
	return u
}

// resetForSlot resets the limits of a slot when another slot begins.
func (s *scheduler) resetForSlot(slot uint64) {
	if slot != s.slot {
		s.slot = slot
		s.holdLeft = holdPerSlot
		clear(s.used)
	}
}

// beginUrgent marks the start of an urgent request. While any urgent request is in progress,
// requests of the lowest urgency are held back. They are held back for at most holdPerSlot in total
// during each beacon chain slot. The caller must call endUrgent exactly once.
func (s *scheduler) beginUrgent(slot uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.urgentInProgress++
	if s.urgentInProgress > 1 {
		return
	}
	s.resetForSlot(slot)
	s.holdUntil = time.Now().Add(s.holdLeft)
	s.holdTimer = time.AfterFunc(s.holdLeft, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.grant()
	})
	s.holdLeft = 0
}

// endUrgent marks an urgent request as finished. If no other is in progress, it lets the held-back
// requests run, and returns the unused hold time to the slot's budget.
func (s *scheduler) endUrgent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.urgentInProgress--
	if s.urgentInProgress > 0 {
		return
	}
	s.holdTimer.Stop()
	s.holdLeft = max(s.holdLeft, time.Until(s.holdUntil))
	s.holdUntil = time.Time{}
	s.grant()
}

// available reports whether the resources for a turn of this urgency are free.
func (s *scheduler) available(u urgency) bool {
	held := u == lowestUrgency && time.Now().Before(s.holdUntil)
	return !held && s.freeProcessors > 0 && s.freeBulkSlots >= u.bulk()
}

// release gives back what a turn of this urgency holds.
func (s *scheduler) release(ended urgency) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.freeProcessors++
	s.freeBulkSlots += ended.bulk()
	s.grant()
}

// grant starts as many waiting requests as possible, the most urgent first.
func (s *scheduler) grant() {
	for u := range urgencyCount {
		for s.available(u) && s.queues[u].grantNext() {
			s.freeBulkSlots -= u.bulk()
			s.freeProcessors--
		}
	}
}

// grantNext grants the turn to the oldest request of the next pod, and reports whether any request
// was waiting.
func (q *queue) grantNext() bool {
	for front := q.next.Front(); front != nil; front = q.next.Front() {
		pod, _ := q.next.Remove(front).(string)
		waiting := q.pods[pod]
		first := waiting.Front()
		if first == nil {
			delete(q.pods, pod)
			continue
		}
		turn, _ := waiting.Remove(first).(chan struct{})
		if waiting.Len() == 0 {
			delete(q.pods, pod)
		} else {
			q.next.PushBack(pod)
		}
		close(turn)
		return true
	}
	return false
}

// urgency is the priority of a signing request that waits for a processor. A lower value is more
// urgent.
type urgency int

const (
	// proposalUrgency is the urgency of a block, and of the other messages that a validator signs
	// in order to propose a block.
	proposalUrgency urgency = iota
	// selectionUrgency is the urgency of a selection proof for the present slot. Prysm asks for all
	// such proofs before it proposes.
	selectionUrgency
	// voteUrgency is the urgency of an attestation, an aggregate or a committee message.
	voteUrgency
	// lowestUrgency applies to messages that are not needed in the current slot.
	lowestUrgency
	urgencyCount
)

// turnsPerSlot limits how many requests of each urgency one pod may queue during one slot. Further
// requests get the lowest urgency. The limits are enough for a pod with 50,000 keys.
var turnsPerSlot = [urgencyCount]int{proposalUrgency: 32, selectionUrgency: 2048, voteUrgency: 4096}

// holdPerSlot keeps a busy pod from starving requests of the lowest urgency. Those requests are
// held back while blocks and votes are being signed, but for no more than holdPerSlot in total per
// slot. The value is below one second, because the pod's signer proxy tries other nodes after
// waiting that long.
const holdPerSlot = 900 * time.Millisecond

// maxLowestUrgencyWait limits how long a request of the lowest urgency waits for a processor.
const maxLowestUrgencyWait = time.Minute

// bulk returns 1 if requests of this urgency are bulk work, and 0 otherwise. Bulk work is the
// messages that validator clients request by the thousand. [scheduler] uses the result to count and
// limit the bulk requests that run at the same time.
func (u urgency) bulk() int {
	if u == selectionUrgency || u == lowestUrgency {
		return 1
	}
	return 0
}

func urgencyOf(m *message.Message, presentSlot uint64) urgency {
	switch m.Type {
	case message.TypeBlock, message.TypeBlockV2, message.TypeRandaoReveal, message.TypeExecutionPayloadEnvelope,
		message.TypeBuilderRequestAuth:
		return proposalUrgency
	case message.TypeAggregationSlot, message.TypeSyncCommitteeSelectionProof:
		if m.Slot > presentSlot {
			return lowestUrgency
		}
		return selectionUrgency
	case message.TypeValidatorRegistration, message.TypeProposerPreferences:
		return lowestUrgency
	default:
		return voteUrgency
	}
}
