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

// collectFor is how long a pod's access checks are collected before they are sent to the leader as
// one batch. A flood of checks for one pod thus costs the leader at most 50 requests a second.
const collectFor = 20 * time.Millisecond

// accessBatcher batches the access checks that this node sends to the leader, such as whether a pod
// may sign with a key. Each batch is for one pod. A check never joins a batch that is already in
// flight, because the leader may have computed that batch's answer before the check began.
type accessBatcher struct {
	// send sends one batch to the leader. It must set its own timeout, because its context is never
	// canceled.
	send func(context.Context, *fsmpb.KeysOfPod) (leaderResponse, error)

	mu sync.Mutex
	// collecting maps each pod to the batch that is still collecting checks for it.
	collecting map[string]*accessBatch
}

type accessBatch struct {
	request *fsmpb.KeysOfPod
	// done is closed once answer and err are set.
	done   chan struct{}
	answer leaderResponse
	err    error
}

func newAccessBatcher(send func(context.Context, *fsmpb.KeysOfPod) (leaderResponse, error)) *accessBatcher {
	return &accessBatcher{send: send, collecting: make(map[string]*accessBatch)}
}

// ask asks the leader whether the pod may use the key, as part of the pod's next batch. It returns
// an error if the leader refuses or does not answer. The pod can be nil.
func (b *accessBatcher) ask(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey) error {
	own, place := b.join(ctx, p, pubkey)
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

// join adds the key to the pod's next batch for the leader, and starts a batch if there is none. It
// returns the batch and the key's position in it.
func (b *accessBatcher) join(
	ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey,
) (own *accessBatch, place int) {
	pod := p.FullName() + "/" + p.GetUid()
	b.mu.Lock()
	defer b.mu.Unlock()
	own = b.collecting[pod]
	if own == nil {
		own = &accessBatch{request: &fsmpb.KeysOfPod{Pod: p}, done: make(chan struct{})}
		b.collecting[pod] = own
		// Detach the batch from this request's context, because the batch serves other requests
		// too.
		time.AfterFunc(collectFor, func() { b.run(context.WithoutCancel(ctx), pod, own) })
	}
	own.request.Pubkeys = append(own.request.Pubkeys, pubkey[:])
	return own, len(own.request.GetPubkeys()) - 1
}

func (b *accessBatcher) run(ctx context.Context, pod string, own *accessBatch) {
	b.mu.Lock()
	delete(b.collecting, pod)
	b.mu.Unlock()
	own.answer, own.err = b.send(ctx, own.request)
	close(own.done)
}
