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

// Longer requests go alone, so that a full batch stays within the node's limit. An attestation has about 700 bytes.
const (
	maxBatchedBody = 2 << 10
	maxBatchedURI  = 256
)

// batcher sends attestations to one node. Those that come while the node is working on others go together in the next request,
// because a request costs more than its signature.
type batcher struct {
	proxy *Proxy
	node  *url.URL

	mu      sync.Mutex
	busy    int           // requests that the node has not answered
	waiting *pendingBatch // nil unless the node is busy
}

type pendingBatch struct {
	requests []wire.BatchedRequest
	body     []byte        // of the last one
	done     chan struct{} // closed when the fields below are set
	answers  []*answer
	err      error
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

// flush needs the lock. The batch does not end with the request that caused it to be sent.
func (b *batcher) flush(ctx context.Context) {
	next := b.waiting
	b.waiting = nil
	b.busy++
	go func() { // ends with its timeout
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.proxy.attemptTime())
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
		b.proxy.mayBatch.Store(false) // the requests are repeated one by one
		return nil, fmt.Errorf("%s does not take batches: status %d: %.100q", b.node.Host, whole.status, whole.body)
	}
	for i, a := range list {
		answers[i] = &answer{status: a.Status, header: http.Header{"Content-Type": {a.ContentType}}, body: a.Body}
	}
	return answers, nil
}
