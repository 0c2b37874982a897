package signer

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// maxBatchBytes is about the size of the largest command.
	maxBatchBytes = 64 << 10
	// maxInFlight is the number of commands that wait for the leader: with more, each would have
	// fewer decisions.
	maxInFlight = 1
	// Every key adds about keyBytes to a command, every further message or pod about groupBytes.
	keyBytes   = 50
	groupBytes = 150
)

// question asks whether one key may sign a message.
type question struct {
	pod     *fsmpb.Pod
	pubkey  validator.PublicKey
	request *fsmpb.SigningRequest // without signers; shared by all attempts
	answer  chan error            // buffered, because the asker may have stopped waiting
}

// batches combines questions that wait at the same time into one command.
type batches struct {
	queue chan *question
	ask   func(context.Context, *fsmpb.DecideSignatures) (fsm.SignatureDecisions, error)
}

func newBatches(ask func(context.Context, *fsmpb.DecideSignatures) (fsm.SignatureDecisions, error)) *batches {
	return &batches{queue: make(chan *question), ask: ask}
}

// decide returns nil if the key may sign. An error that does not wrap [ErrRefused] means that the
// outcome is unknown.
func (b *batches) decide(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey, request *fsmpb.SigningRequest) error {
	q := &question{pod: p, pubkey: pubkey, request: request, answer: make(chan error, 1)}
	select {
	case b.queue <- q:
	case <-ctx.Done():
		return fmt.Errorf("decision not requested: %w", ctx.Err())
	}
	select {
	case err := <-q.answer:
		return err
	case <-ctx.Done():
		return fmt.Errorf("waiting for a decision: %w", ctx.Err())
	}
}

// run sends questions until the context ends.
func (b *batches) run(ctx context.Context) {
	slots := make(chan struct{}, maxInFlight)
	defer func() {
		for range maxInFlight { // wait for pending answers
			slots <- struct{}{}
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case slots <- struct{}{}:
		}
		select {
		case <-ctx.Done():
			<-slots
			return
		case first := <-b.queue:
			list := b.gather(first)
			go func() { // ends with the answer; the slot waits for it
				defer func() { <-slots }()
				b.send(ctx, list)
			}()
		}
	}
}

// gather returns the questions that wait now, as many as fit one command.
func (b *batches) gather(first *question) *batch {
	list := newBatch()
	list.add(first)
	for list.size < maxBatchBytes {
		select {
		case q := <-b.queue:
			list.add(q)
		default:
			return list
		}
	}
	return list
}

func (b *batches) send(ctx context.Context, list *batch) {
	decisions, err := b.ask(ctx, &fsmpb.DecideSignatures{Requests: list.requests})
	questions := list.inOrder()
	if err == nil && len(decisions) != len(questions) {
		err = fmt.Errorf("%d decisions for %d keys", len(decisions), len(questions))
	}
	for i, q := range questions {
		switch {
		case err != nil:
			q.answer <- err
		case decisions[i] != nil:
			q.answer <- refusal(decisions[i])
		default:
			q.answer <- nil
		}
	}
}

// batch groups questions by message, then by pod: validators that vote alike share a signing root.
type batch struct {
	requests []*fsmpb.SigningRequest
	groups   [][][]*question // of each request, and each pod in it
	messages map[string]int  // signing root → place in requests
	pods     map[podOfMessage]int
	size     int
}

// podOfMessage names the whole pod: the answer for one pod must never serve another.
type podOfMessage struct {
	message              int
	namespace, name, uid string
}

func newBatch() *batch {
	return &batch{messages: make(map[string]int), pods: make(map[podOfMessage]int)}
}

func (b *batch) add(q *question) {
	root := string(q.request.GetBlock().GetSigningRoot()) + string(q.request.GetAttestation().GetSigningRoot())
	i, known := b.messages[root]
	if !known {
		i = len(b.requests)
		b.messages[root] = i
		b.requests = append(b.requests, &fsmpb.SigningRequest{
			Block: q.request.GetBlock(), Attestation: q.request.GetAttestation(), AttestationSlot: q.request.GetAttestationSlot(),
		})
		b.groups = append(b.groups, nil)
		b.size += groupBytes
	}
	r := b.requests[i]
	pod := podOfMessage{i, q.pod.GetNamespace(), q.pod.GetName(), q.pod.GetUid()}
	j, known := b.pods[pod]
	if !known {
		j = len(r.GetSigners())
		b.pods[pod] = j
		r.Signers = append(r.Signers, &fsmpb.KeysOfPod{Pod: q.pod})
		b.groups[i] = append(b.groups[i], nil)
		b.size += groupBytes
	}
	r.Signers[j].Pubkeys = append(r.Signers[j].Pubkeys, q.pubkey[:])
	b.groups[i][j] = append(b.groups[i][j], q)
	b.size += keyBytes
}

// inOrder returns the questions in the order of the command.
func (b *batch) inOrder() (list []*question) {
	for _, pods := range b.groups {
		for _, questions := range pods {
			list = append(list, questions...)
		}
	}
	return list
}
