package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// Kinds of load within the leader's process.
const (
	loadWrites       = "writes"
	loadStale        = "stale"
	loadLinearizable = "linearizable"
)

// runNodeLoad runs clients within the node's process. For writes, an allocation and its release
// count as two operations. With a snapshot, the clients continue until it is complete.
func runNodeLoad(ctx context.Context, n *node.Node, o nodeRequest) (nodeResponse, error) {
	begin := time.Now()
	until := begin.Add(time.Duration(o.Seconds * float64(time.Second)))
	l := &nodeClients{node: n}
	var workers errgroup.Group
	for i := range o.Clients {
		workers.Go(func() error { return l.work(ctx, o.Kind, fmt.Sprintf("load-%d", i)) })
	}
	var from, to time.Time // of the snapshot
	var failure error
	if o.Snapshot {
		time.Sleep(time.Duration(o.Seconds / 4 * float64(time.Second)))
		from = time.Now()
		failure = n.Snapshot()
		to = time.Now()
	}
	time.Sleep(time.Until(until))
	l.stopped.Store(true)
	failure = errors.Join(workers.Wait(), failure)
	t := nodeResponse{}
	if o.Snapshot {
		slices.SortFunc(l.acknowledged, time.Time.Compare)
		t.SnapshotMs = float64(to.Sub(from).Microseconds()) / 1000
		t.DuringSnapshotMs, t.BeforeSnapshotMs = l.longestGap(from, to), l.longestGap(begin, from)
	}
	t.Figure = rate("", "ops/s", l.latencies, time.Since(begin))
	return t, failure
}

// nodeClients collects the results of all clients.
type nodeClients struct {
	node    *node.Node
	stopped atomic.Bool

	mu           sync.Mutex
	latencies    []time.Duration
	acknowledged []time.Time // when each operation was acknowledged
}

func (l *nodeClients) work(ctx context.Context, kind, pod string) error {
	for !l.stopped.Load() {
		var err error
		switch kind {
		case loadWrites:
			err = l.allocateAndRelease(ctx, pod)
		case loadLinearizable:
			err = l.timed(func() error {
				if err := l.node.ReadBarrier(ctx); err != nil {
					return err
				}
				l.node.View().Allocation("bench", "holder-0")
				return nil
			})
		default:
			err = l.timed(func() error {
				l.node.View().Allocation("bench", "holder-0")
				return nil
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *nodeClients) timed(op func() error) error {
	begin := time.Now()
	if err := op(); err != nil {
		return err
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latencies = append(l.latencies, now.Sub(begin))
	l.acknowledged = append(l.acknowledged, now)
	return nil
}

func (l *nodeClients) allocateAndRelease(ctx context.Context, pod string) error {
	var fence uint64
	err := l.timed(func() error {
		value, err := propose(ctx, l.node, &fsmpb.Command{Body: &fsmpb.Command_Allocate{Allocate: &fsmpb.Allocate{
			Pod: &fsmpb.Pod{Namespace: "bench", Name: pod, Uid: pod + "-uid"}, Keys: 1,
		}}})
		if err != nil {
			return err
		}
		a, ok := value.(fsm.Allocated)
		if !ok || a.Request != nil {
			return fmt.Errorf("%w: the pool is empty", errState)
		}
		fence = a.Allocation.GetFence()
		return nil
	})
	if err != nil {
		return err
	}
	return l.timed(func() error {
		_, err := propose(ctx, l.node, releaseOf(pod, fence))
		return err
	})
}

func releaseOf(pod string, fence uint64) *fsmpb.Command {
	return &fsmpb.Command{Body: &fsmpb.Command_Release{Release: &fsmpb.Release{
		Namespace: "bench", Pod: pod, PodUid: pod + "-uid", Fence: fence, Code: "released", Detail: "by bench",
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_CALLER, By: "bench"},
	}}}
}

// propose adds a caller and a request ID, as the API does, so that audit records have the usual size.
func propose(ctx context.Context, n proposer, c *fsmpb.Command) (any, error) {
	c.Caller = &fsmpb.Caller{Name: "bench", Role: "admin", Remote: "127.0.0.1", Method: "token", Credential: "0123456789abcdef"}
	c.RequestId = "00000000-0000-4000-8000-000000000000"
	return n.Propose(ctx, c)
}

// longestGap returns the longest time without an acknowledgment between from and to, in
// milliseconds.
func (l *nodeClients) longestGap(from, to time.Time) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var gap time.Duration
	last := from
	for _, at := range l.acknowledged { // in order: appended under the lock
		if at.Before(from) {
			continue
		}
		if at.After(to) {
			at = to
		}
		gap = max(gap, at.Sub(last))
		last = at
	}
	gap = max(gap, to.Sub(last))
	return float64(gap.Microseconds()) / 1000
}
