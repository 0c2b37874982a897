package signerproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"runtime"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// A request that exceeds these sizes in bytes is sent alone, so that a full batch stays within the
// node's size limit. An attestation request has about 700 bytes.
const (
	maxBatchedBody = 2 << 10
	maxBatchedURI  = 256
)

// fitsBatch reports whether a request is small, and of a type that clients send for many keys at
// once.
func fitsBatch(r *http.Request, body []byte, m requestSummary) bool {
	many := m.kind == attestationType || m.kind == selectionType || m.kind == registrationType
	return many && r.Method == http.MethodPost && len(body) <= maxBatchedBody && len(r.RequestURI) <= maxBatchedURI
}

// batcher combines the signing requests to one node, because an HTTP request costs more than a
// signature.
//
// Requests of the same type and slot share a lane. They are equally urgent, so none waits for less
// urgent work. If its lane is idle, a request is sent at once. Otherwise it joins a batch, which is
// sent when the node answers or the batch is full.
type batcher struct {
	proxy *Proxy
	node  *url.URL

	mu sync.Mutex
	// lanes has one queue for each message type and slot with requests in flight. An entry is
	// deleted when it becomes idle.
	lanes map[requestSummary]*lane
}

// lane is the queue of one message type and slot.
type lane struct {
	// busy counts the HTTP requests that the node has not answered yet.
	busy int
	// waiting is the batch that is being collected, or nil.
	waiting *pendingBatch
}

type pendingBatch struct {
	requests []wire.BatchedRequest
	// body is the body of the request that was added last. If the next request has the same body,
	// the batch does not repeat it.
	body []byte
	// callers counts the requests that still wait for the batch. cancel is nil until the batch is
	// sent.
	callers int
	cancel  context.CancelFunc
	// deadline is the latest of the requests' deadlines.
	deadline time.Time
	// done is closed once answers and err are set.
	done    chan struct{}
	answers []*answer
	err     error
}

// add puts a request into the waiting batch, and returns its place there.
func (l *lane) add(r *http.Request, body []byte) (batch *pendingBatch, place int) {
	if l.waiting == nil {
		l.waiting = &pendingBatch{done: make(chan struct{})}
	}
	batch = l.waiting
	request := wire.BatchedRequest{Key: r.PathValue("identifier"), Accept: r.Header.Get("Accept")}
	if !bytes.Equal(body, batch.body) {
		request.Body = body
		batch.body = body
	}
	batch.requests = append(batch.requests, request)
	batch.callers++
	return batch, len(batch.requests) - 1
}

// ask sends a request to the node, alone or in a batch. The context must have a deadline.
func (b *batcher) ask(ctx context.Context, r *http.Request, body []byte, m requestSummary) (*answer, error) {
	b.mu.Lock()
	l := b.lanes[m]
	first := l == nil
	if first {
		l = &lane{busy: 1}
		b.lanes[m] = l
		// Yield the processor, so that requests that arrived at the same time can form a batch with
		// this one. Waiting on a timer instead would slow down a client that sends its requests one
		// after the other.
		b.mu.Unlock()
		runtime.Gosched()
		b.mu.Lock()
		if l.waiting == nil {
			b.mu.Unlock()
			defer b.answered(ctx, m)
			return b.proxy.askNode(ctx, b.node, r, body)
		}
		// This request joins the batch instead of being sent alone, so undo its count. flush counts
		// the batch as one request.
		l.busy--
	}
	batch, place := l.add(r, body)
	if deadline, _ := ctx.Deadline(); deadline.After(batch.deadline) {
		batch.deadline = deadline
	}
	if first || len(batch.requests) == wire.MaxSignerBatch {
		b.flush(ctx, m)
	}
	b.mu.Unlock()
	select {
	case <-batch.done:
	case <-ctx.Done():
		b.abandon(l, batch)
		return nil, fmt.Errorf("%s: %w", b.node.Host, ctx.Err())
	}
	if batch.err != nil {
		return nil, batch.err
	}
	return batch.answers[place], nil
}

// abandon cancels a batch once all its requests have ended, so that an overloaded node does not
// sign them.
func (b *batcher) abandon(l *lane, batch *pendingBatch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	batch.callers--
	switch {
	case batch.callers > 0:
	case batch == l.waiting:
		l.waiting = nil
	default:
		batch.cancel()
	}
}

func (b *batcher) answered(ctx context.Context, m requestSummary) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.lanes[m]
	l.busy--
	if l.waiting != nil {
		b.flush(ctx, m)
	}
	if l.busy == 0 {
		delete(b.lanes, m)
	}
}

// flush sends the waiting batch. The caller holds the lock. The batch must not be canceled together
// with the one request that triggered it.
func (b *batcher) flush(ctx context.Context, m requestSummary) {
	l := b.lanes[m]
	next := l.waiting
	l.waiting = nil
	l.busy++
	sending, cancel := context.WithDeadline(context.WithoutCancel(ctx), next.deadline)
	next.cancel = cancel
	go func() {
		defer cancel()
		next.answers, next.err = b.send(sending, next.requests)
		// Passing this batch's context would nest the contexts of a busy lane without limit.
		b.answered(ctx, m)
		close(next.done)
	}()
}

func (b *batcher) send(ctx context.Context, requests []wire.BatchedRequest) ([]*answer, error) {
	r, body, err := newPost(ctx, wire.SignerBatchPath, requests)
	if err != nil {
		return nil, err
	}
	whole, err := b.proxy.askNode(ctx, b.node, r, body)
	if err != nil {
		return nil, err
	}
	answers := make([]*answer, len(requests))
	if whole.status == http.StatusUnauthorized || whole.status >= http.StatusInternalServerError {
		for i := range answers {
			answers[i] = whole
		}
		return answers, nil
	}
	var list []wire.BatchedAnswer
	if whole.status != http.StatusOK || json.Unmarshal(whole.body, &list) != nil || len(list) != len(requests) {
		// The callers retry after this error, and then send their requests one by one.
		b.proxy.mayBatch.Store(false)
		return nil, fmt.Errorf("%s does not accept batches: status %d: %.100q", b.node.Host, whole.status, whole.body)
	}
	for i, a := range list {
		header := http.Header{"Content-Type": {a.ContentType}}
		header[wire.ClusterHeader] = whole.header[wire.ClusterHeader]
		header[wire.SignerBatchHeader] = whole.header[wire.SignerBatchHeader]
		answers[i] = &answer{status: a.Status, header: header, body: a.Body}
	}
	return answers, nil
}
