package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline wraps the Raft library's pipeline and closes it when a request is blocked for too long.
//
// The library's pipeline can block forever. Its reader exits at the first unsuccessful response. If two requests are pending
// at that moment, the next request waits for a response that nobody reads. Replication to that member would stop until
// another node leads, and Raft could not shut down. Once the pipeline is closed, the library continues with single requests.
type pipeline struct {
	raft.AppendPipeline

	to        raft.ServerID
	trans     *transport
	responses chan raft.AppendFuture
	stop      context.CancelFunc
}

func (t *transport) watched(to raft.ServerID, p raft.AppendPipeline) *pipeline {
	ctx, stop := context.WithCancel(context.Background())
	w := &pipeline{AppendPipeline: p, to: to, trans: t, responses: make(chan raft.AppendFuture), stop: stop}
	go w.forward(ctx)
	t.mu.Lock()
	t.pipelines[w] = true
	t.mu.Unlock()
	return w
}

// forward passes each response on to Raft once the leader has written the same entries to its own disk.
func (p *pipeline) forward(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-p.AppendPipeline.Consumer():
			p.trans.absences.replicated(p.to)
			if p.trans.awaitOwnCopy(f.Request()) != nil {
				_ = p.AppendPipeline.Close()
				return
			}
			select {
			case p.responses <- f:
			case <-ctx.Done():
			}
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.trans.isSilenced(q.Term) {
		return nil, errGaveWay
	}
	stuck := time.AfterFunc(2*p.trans.timeout, func() { _ = p.AppendPipeline.Close() })
	defer stuck.Stop()
	return p.AppendPipeline.AppendEntries(q, a)
}

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.stop()
	p.trans.mu.Lock()
	delete(p.trans.pipelines, p)
	p.trans.mu.Unlock()
	if err := p.AppendPipeline.Close(); err != nil {
		return fmt.Errorf("close pipeline: %w", err)
	}
	return nil
}

// closePipelines unblocks pending requests when the node stops.
func (t *transport) closePipelines() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.pipelines {
		_ = p.AppendPipeline.Close()
	}
}
