package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline wraps the Raft library's pipeline. It drops requests that say nothing new, and closes
// the pipeline when a request is blocked for too long.
//
// The library's pipeline can block forever. Its reader exits at the first unsuccessful response. If
// two requests are pending at that moment, the next request waits for a response that nobody reads.
// Replication to that member would stop until another node leads, and Raft could not shut down.
// Once the pipeline is closed, the library continues with single requests.
type pipeline struct {
	raft.AppendPipeline

	to        raft.ServerID
	trans     *transport
	responses chan raft.AppendFuture
	stop      context.CancelFunc
	// These fields describe the last request that was sent. They need no lock, because the library
	// sends all requests from one goroutine.
	sentAt     time.Time
	sentCommit uint64
}

func (t *transport) newPipeline(to raft.ServerID, p raft.AppendPipeline) *pipeline {
	ctx, stop := context.WithCancel(context.Background())
	w := &pipeline{AppendPipeline: p, to: to, trans: t, responses: make(chan raft.AppendFuture), stop: stop}
	go w.forward(ctx)
	t.mu.Lock()
	t.pipelines[w] = true
	t.mu.Unlock()
	return w
}

// forward passes each response on to Raft once the leader has written the same entries to its own
// disk.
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
func (p *pipeline) AppendEntries(
	q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if err := p.trans.checkSender(q.Term); err != nil {
		return nil, err
	}
	if p.isNeedless(q) {
		return nil, nil // The library takes futures only from Consumer.
	}
	p.sentAt = time.Now()
	p.sentCommit = q.LeaderCommitIndex
	stuck := time.AfterFunc(2*p.trans.timeout, func() { _ = p.AppendPipeline.Close() })
	defer stuck.Stop()
	return p.AppendPipeline.AppendEntries(q, a)
}

// isNeedless reports whether a request only repeats the commit index, which an idle leader does as
// often as it sends heartbeats. The repetitions also detect a broken connection. So one repetition
// is still sent per heartbeat timeout, and all repetitions are sent while the answer to a heartbeat
// is overdue.
func (p *pipeline) isNeedless(q *raft.AppendEntriesRequest) bool {
	// A leadership transfer repeats the request until the member has caught up. That loop would
	// spin if the request were dropped.
	if term := p.trans.absences.transferTerm.Load(); term > 0 && term == q.Term {
		return false
	}
	repeats := len(q.Entries) == 0 && q.LeaderCommitIndex == p.sentCommit
	sentRecently := time.Since(p.sentAt) < p.trans.heartbeatTimeout
	return repeats && sentRecently && p.trans.absences.answeredWithin(p.to, p.trans.heartbeatTimeout/4)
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
