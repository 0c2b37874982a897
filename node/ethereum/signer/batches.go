package signer

import (
	"context"
	"fmt"
	"runtime"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// maxBatchBytes limits the estimated size of a command. Once a batch reaches this size, no more
	// queries are added to it.
	maxBatchBytes = 64 << 10
	// maxInFlight is the number of commands that may wait for the leader at the same time. A higher
	// number would spread the same queries over more, smaller commands.
	maxInFlight = 1
	// Each key adds about keyBytes to a command. Each distinct message, and each pod that signs it,
	// adds about groupBytes.
	keyBytes   = 50
	groupBytes = 150
)

// signingQuery asks whether one key may sign a message.
type signingQuery struct {
	pod    *fsmpb.Pod
	pubkey validator.PublicKey
	// request describes the block or attestation to sign. Its Signers field is empty. It is
	// read-only, because retries reuse it.
	request *fsmpb.SigningRequest
	// answer is buffered, because the caller may have stopped waiting.
	answer chan error
}

// decisionBatcher combines the queries that wait at the same time into one command for the leader.
//
// A query passes through these states:
//
//	queued     Its caller is blocked in decide, sending on the unbuffered queue. If the caller's
//	           context ends now, the query is never sent.
//	in flight  run has put it into a command. If the caller's context ends now, the command may
//	           still be committed.
//	answered   send has delivered the key's decision, or the error of the whole command.
//
// These invariants hold:
//
//  1. At most maxInFlight commands are in flight. run takes queries only when it can send a
//     command, so the queries that arrive during one round trip form the next command. No timer
//     delays a query.
//  2. Every query that run takes is answered exactly once, and run returns only after that.
//  3. The answer is nil only if the leader has allowed this message for this key and this pod.
//     Decisions are matched to queries by their position, and an answer with the wrong number of
//     decisions fails all queries.
//
// A failed command is not repeated here: [Signer.retry] asks again.
type decisionBatcher struct {
	queue chan *signingQuery
	ask   func(context.Context, *fsmpb.DecideSignatures) (fsm.SignatureDecisions, error)
}

func newDecisionBatcher(
	ask func(context.Context, *fsmpb.DecideSignatures) (fsm.SignatureDecisions, error),
) *decisionBatcher {
	return &decisionBatcher{queue: make(chan *signingQuery), ask: ask}
}

// decide asks whether the pod may sign the request with the key, and returns nil if it may. An
// error that does not wrap [ErrRefused] means that the outcome is unknown.
func (b *decisionBatcher) decide(
	ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey, request *fsmpb.SigningRequest,
) error {
	q := &signingQuery{pod: p, pubkey: pubkey, request: request, answer: make(chan error, 1)}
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

// run sends queries until the context ends.
func (b *decisionBatcher) run(ctx context.Context) {
	slots := make(chan struct{}, maxInFlight)
	defer func() {
		// Fill the semaphore, which blocks until the commands in flight have finished.
		for range maxInFlight {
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
			// The goroutine releases the semaphore only after it has answered all queries, so run
			// can wait for it.
			go func() {
				defer func() { <-slots }()
				b.send(ctx, list)
			}()
		}
	}
}

// gather returns a batch with the queries that are waiting now, as many as fit into one command.
func (b *decisionBatcher) gather(first *signingQuery) *batch {
	// A pod's proxy sends requests in batches. Yield, so that the rest of such a batch can reach
	// the queue. Those requests would otherwise need a log entry of their own.
	runtime.Gosched()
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

func (b *decisionBatcher) send(ctx context.Context, list *batch) {
	decisions, err := b.ask(ctx, &fsmpb.DecideSignatures{Requests: list.requests})
	queries := list.flatten()
	if err == nil && len(decisions) != len(queries) {
		err = fmt.Errorf("%d decisions for %d keys", len(decisions), len(queries))
	}
	for i, q := range queries {
		switch {
		case err != nil:
			q.answer <- err
		case decisions[i] != nil:
			q.answer <- refusedError(decisions[i])
		default:
			q.answer <- nil
		}
	}
}

// batch is the content of one command. It groups the queries by message and then by pod, which
// keeps the command small: validators that vote the same way share a signing root.
type batch struct {
	requests []*fsmpb.SigningRequest
	// groups[i][j] lists the queries that the j-th pod has asked about the message requests[i].
	groups [][][]*signingQuery
	// messages maps a signing root to its index in requests.
	messages map[string]int
	// pods maps a pod to its index among the signers of a message.
	pods map[podOfMessage]int
	size int
}

// podOfMessage identifies a pod within one message. It includes the pod's namespace, name and UID,
// because a decision for one pod must never be given to another.
type podOfMessage struct {
	message              int
	namespace, name, uid string
}

func newBatch() *batch {
	return &batch{messages: make(map[string]int), pods: make(map[podOfMessage]int)}
}

func (b *batch) add(q *signingQuery) {
	root := string(q.request.GetBlock().GetSigningRoot()) + string(q.request.GetAttestation().GetSigningRoot())
	i, known := b.messages[root]
	if !known {
		i = len(b.requests)
		b.messages[root] = i
		b.requests = append(b.requests, &fsmpb.SigningRequest{
			Block:           q.request.GetBlock(),
			Attestation:     q.request.GetAttestation(),
			AttestationSlot: q.request.GetAttestationSlot(),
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

// flatten returns the batch's queries in the order in which the command lists the keys. The leader
// answers in the same order, so its i-th decision belongs to the i-th element of the result.
func (b *batch) flatten() (list []*signingQuery) {
	for _, pods := range b.groups {
		for _, queries := range pods {
			list = append(list, queries...)
		}
	}
	return list
}
