package signer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// gatherFor is how long a round collects questions. A flood of requests thus costs the leader at most 50 requests a second.
const gatherFor = 20 * time.Millisecond

// rounds combines the questions about one pod into one request to the leader. A question only joins a round that has not been
// sent yet, so its answer is never older than the question.
type rounds struct {
	// send must limit its own time.
	send func(context.Context, *fsmpb.KeysOfPod) (answer, error)

	mu sync.Mutex
	// gathering maps a pod to its round that has not been sent yet.
	gathering map[string]*round
}

type round struct {
	question *fsmpb.KeysOfPod
	// done is closed once answer and err are set.
	done   chan struct{}
	answer answer
	err    error
}

func newRounds(send func(context.Context, *fsmpb.KeysOfPod) (answer, error)) *rounds {
	return &rounds{send: send, gathering: make(map[string]*round)}
}

// ask returns nil if the leader has answered and has not refused the key. The pod can be nil.
func (r *rounds) ask(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey) error {
	own, place := r.join(ctx, p, pubkey)
	select {
	case <-own.done:
	case <-ctx.Done():
		return fmt.Errorf("waiting for the leader: %w", ctx.Err())
	}
	if refusal, is := own.answer.Refused[place]; is && own.err == nil {
		return refusedError(&fsm.Refusal{Code: refusal.Code, Detail: refusal.Detail})
	}
	return own.err
}

// join adds the key to the pod's round, and returns its position there.
func (r *rounds) join(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey) (own *round, place int) {
	pod := nameOf(p) + "/" + p.GetUid()
	r.mu.Lock()
	defer r.mu.Unlock()
	own = r.gathering[pod]
	if own == nil {
		own = &round{question: &fsmpb.KeysOfPod{Pod: p}, done: make(chan struct{})}
		r.gathering[pod] = own
		// Detach the round from this request's context, because the round serves other requests too.
		time.AfterFunc(gatherFor, func() { r.run(context.WithoutCancel(ctx), pod, own) })
	}
	own.question.Pubkeys = append(own.question.Pubkeys, pubkey[:])
	return own, len(own.question.GetPubkeys()) - 1
}

func (r *rounds) run(ctx context.Context, pod string, own *round) {
	r.mu.Lock()
	delete(r.gathering, pod)
	r.mu.Unlock()
	own.answer, own.err = r.send(ctx, own.question)
	close(own.done)
}
