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

// gatherFor is how long a pod's access checks are collected before they are sent to the leader as one batch. A flood of
// checks for one pod thus costs the leader at most 50 requests a second.
const gatherFor = 20 * time.Millisecond

// rounds batches the access checks that this node sends to the leader, such as whether a pod may sign with a key. A round is
// one batch for one pod. A check never joins a batch that is already in flight, because the leader may have computed that
// batch's answer before the check began.
type rounds struct {
	// send sends one batch to the leader. It must set its own timeout, because its context is never canceled.
	send func(context.Context, *fsmpb.KeysOfPod) (answer, error)

	mu sync.Mutex
	// gathering maps each pod to the batch that is still collecting checks for it.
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

// ask asks the leader whether the pod may use the key, as part of the pod's next batch. It returns an error if the leader
// refuses or does not answer. The pod can be nil.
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

// join adds the key to the pod's next batch for the leader, and starts a batch if there is none. It returns the batch and the
// key's position in it.
func (r *rounds) join(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey) (own *round, place int) {
	pod := p.FullName() + "/" + p.GetUid()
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
