package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
func runNodeLoad(ctx context.Context, n *node.Node, request nodeRequest) (nodeResponse, error) {
	begin := time.Now()
	length := time.Duration(request.Seconds * float64(time.Second))
	var stopped atomic.Bool
	var workers errgroup.Group
	clients := make([]*nodeClient, request.Clients)
	for i := range clients {
		clients[i] = &nodeClient{node: n, begin: begin, stopped: &stopped, findsGaps: request.Snapshot}
		workers.Go(func() error { return clients[i].work(ctx, request.Kind, fmt.Sprintf("load-%d", i)) })
	}
	var from, to time.Duration // of the snapshot
	var failure error
	if request.Snapshot {
		time.Sleep(length * 3 / 5)
		from = time.Since(begin)
		failure = n.Snapshot()
		to = time.Since(begin)
	}
	time.Sleep(length - time.Since(begin))
	stopped.Store(true)
	failure = errors.Join(workers.Wait(), failure)
	took := time.Since(begin)
	var latencies, acknowledged []time.Duration
	for _, c := range clients {
		latencies = append(latencies, c.latencies...)
		acknowledged = append(acknowledged, c.acknowledged...)
	}
	response := nodeResponse{Figure: rate("", "ops/s", latencies, took)}
	if request.Snapshot {
		slices.Sort(acknowledged)
		response.SnapshotMs = float64((to - from).Microseconds()) / 1000
		response.DuringSnapshotMs = longestGap(acknowledged, from, to)
		response.BeforeSnapshotMs = longestGap(acknowledged, 0, from)
	}
	return response, failure
}

// nodeClient is one client of a load. Each client collects its own results, because a shared slice
// would block all clients whenever it has to grow.
type nodeClient struct {
	node      *node.Node
	begin     time.Time
	stopped   *atomic.Bool
	findsGaps bool

	latencies    []time.Duration
	acknowledged []time.Duration // when each operation was acknowledged, after begin
}

func (l *nodeClient) work(ctx context.Context, kind, pod string) error {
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

func (l *nodeClient) timed(op func() error) error {
	begin := time.Now()
	if err := op(); err != nil {
		return err
	}
	now := time.Now()
	l.latencies = append(l.latencies, now.Sub(begin))
	if l.findsGaps {
		l.acknowledged = append(l.acknowledged, now.Sub(l.begin))
	}
	return nil
}

func (l *nodeClient) allocateAndRelease(ctx context.Context, pod string) error {
	var fence uint64
	err := l.timed(func() error {
		value, err := propose(ctx, l.node, fsmpb.NewCommand(&fsmpb.Allocate{
			Pod: &fsmpb.Pod{Namespace: "bench", Name: pod, Uid: pod + "-uid"}, Keys: 1,
		}))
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
	return fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "bench", Pod: pod, PodUid: pod + "-uid", Fence: fence, Code: "released", Detail: "by bench",
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_CALLER, By: "bench"},
	})
}

// propose adds a caller and a request ID, as the API does, so that audit records have the usual
// size.
func propose(ctx context.Context, n proposer, c *fsmpb.Command) (any, error) {
	c.Caller = &fsmpb.Caller{
		Name:       "bench",
		Role:       "admin",
		Remote:     "127.0.0.1",
		Method:     "token",
		Credential: "0123456789abcdef",
	}
	c.RequestId = "00000000-0000-4000-8000-000000000000"
	return n.Propose(ctx, c)
}

// longestGap returns the longest time between from and to without one of the sorted
// acknowledgments, in milliseconds.
func longestGap(acknowledged []time.Duration, from, to time.Duration) float64 {
	var gap time.Duration
	last := from
	for _, at := range acknowledged {
		at = min(max(at, from), to)
		gap = max(gap, at-last)
		last = at
	}
	return float64(max(gap, to-last).Microseconds()) / 1000
}
