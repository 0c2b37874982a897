package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const depositTimeout = 5 * time.Minute

func allocationRequest(pod string, keys int) wire.AllocationRequest {
	return wire.AllocationRequest{Namespace: "bench", Pod: pod, PodUID: pod + "-uid", Keys: int64(keys)}
}

// fillPool requests keys, which makes the cluster deposit them, and releases them.
func (c *localCluster) fillPool(ctx context.Context, keys int) ([]figure, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	fence, err := c.deposit(ctx, leader, keys)
	if err != nil {
		return nil, err
	}
	elapsed := time.Since(begin)
	return []figure{{
		Name: fmt.Sprintf("deposits of %d keys, 16 in flight, a block each 0.5 s", keys), Unit: unitDeposits,
		Value: float64(keys) / elapsed.Seconds(), Runs: 1,
	}}, c.release(ctx, leader, "stock", fence)
}

// deposit requests keys for the pod "stock", and returns the fencing token when it has them.
func (c *localCluster) deposit(ctx context.Context, leader leaderProcess, keys int) (fence int64, err error) {
	var a wire.Allocation
	err = poll(ctx, depositTimeout, func() bool {
		code, err := c.call(ctx, http.MethodPost, leader.API+"/v1/allocations", allocationRequest("stock", keys), &a)
		return err == nil && code == http.StatusOK
	})
	if err != nil {
		return 0, fmt.Errorf("deposit: %w", err)
	}
	return a.Fence, nil
}

func (c *localCluster) release(ctx context.Context, leader leaderProcess, pod string, fence int64) error {
	code, err := c.call(ctx, http.MethodDelete,
		fmt.Sprintf("%s/v1/allocations/bench/%s?fence=%d", leader.API, pod, fence), nil, nil)
	if err == nil && code != http.StatusNoContent {
		err = fmt.Errorf("release of %s: status %d", pod, code)
	}
	return err
}

func (c *localCluster) releaseAll(ctx context.Context, pod string) error {
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	var p wire.PodStatus
	if _, err := c.call(ctx, http.MethodGet, leader.API+"/v1/allocations/bench/"+pod, nil, &p); err != nil {
		return err
	}
	return c.release(ctx, leader, pod, p.Allocation.Fence)
}
