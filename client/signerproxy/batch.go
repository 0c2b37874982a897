package signerproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"sync"

	"github.com/keysteward/keysteward/api/wire"
)

// A request that exceeds these sizes in bytes is sent alone, so that a full batch stays within the node's size limit. An
// attestation request has about 700 bytes.
const (
	maxBatchedBody = 2 << 10
	maxBatchedURI  = 256
)

// batcher sends attestation requests to one node. If the node is idle, a request is sent at once. Otherwise the request
// joins a batch, which is sent when the node answers or the batch is full. Batching pays off because handling an HTTP
// request costs more than computing a signature.
type batcher struct {
	proxy *Proxy
	node  *url.URL

	mu sync.Mutex
	// busy counts the HTTP requests that the node has not answered yet.
	busy int
	// waiting is the batch that is being collected. It is nil while the node is idle.
	waiting *pendingBatch
}

type pendingBatch struct {
	requests []wire.BatchedRequest
	// body is the body of the request that was added last. If the next request has the same body, the batch does not repeat
	// it.
	body []byte
	// done is closed once answers and err are set.
	done    chan struct{}
	answers []*answer
	err     error
}

func (b *batcher) ask(ctx context.Context, r *http.Request, body []byte) (*answer, error) {
	b.mu.Lock()
	if b.busy == 0 {
		b.busy++
		b.mu.Unlock()
		defer b.answered(ctx)
		return b.proxy.askNode(ctx, b.node, r, body)
	}
	if b.waiting == nil {
		b.waiting = &pendingBatch{done: make(chan struct{})}
	}
	own := b.waiting
	place := len(b.waiting.requests)
	request := wire.BatchedRequest{Key: r.PathValue("identifier"), Accept: r.Header.Get("Accept")}
	if !bytes.Equal(body, own.body) {
		request.Body = body
		own.body = body
	}
	own.requests = append(own.requests, request)
	if len(own.requests) == wire.MaxSignerBatch {
		b.flush(ctx)
	}
	b.mu.Unlock()
	select {
	case <-own.done:
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w", b.node.Host, ctx.Err())
	}
	if own.err != nil {
		return nil, own.err
	}
	return own.answers[place], nil
}

func (b *batcher) answered(ctx context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.busy--
	if b.waiting != nil {
		b.flush(ctx)
	}
}

// flush sends the waiting batch. The caller holds the lock. The batch has its own timeout, because it must not be canceled
// together with the one request that triggered it.
func (b *batcher) flush(ctx context.Context) {
	next := b.waiting
	b.waiting = nil
	b.busy++
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.proxy.totalTime)
		defer cancel()
		next.answers, next.err = b.send(ctx, next.requests)
		b.answered(ctx)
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
		return nil, fmt.Errorf("%s does not take batches: status %d: %.100q", b.node.Host, whole.status, whole.body)
	}
	for i, a := range list {
		answers[i] = &answer{status: a.Status, header: http.Header{"Content-Type": {a.ContentType}}, body: a.Body}
	}
	return answers, nil
}
