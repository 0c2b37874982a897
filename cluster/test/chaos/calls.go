package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
)

const namespace = "chaos"

func podPath(pod string) string { return "/v1/allocations/" + namespace + "/" + pod }

// allocate requests a pod's keys once. The operation contains them if they were assigned.
func (c *caller) allocate(ctx context.Context, node int, pod, uid string, keys int64) history.Op {
	o := history.Op{Kind: history.Allocate, Pod: pod, UID: uid, Begin: c.rec.Now()}
	r := c.send(ctx, node, http.MethodPost, "/v1/allocations", nil, wire.AllocationRequest{
		Namespace: namespace, Pod: pod, PodUID: uid, Keys: keys, RemoteSigner: c.remote,
	})
	if r.outcome == history.Done && r.status == http.StatusOK {
		var a wire.Allocation
		if err := json.Unmarshal(r.body, &a); err != nil {
			r.reason = err.Error()
			r.outcome = history.Unknown
		} else {
			o.Held = holding(a)
		}
	}
	return c.record(o, r)
}

// release releases a pod's keys, optionally with operator confirmation. Fence 0 withdraws the pod's
// request.
func (c *caller) release(ctx context.Context, node int, pod, uid string, fence int64, confirmed bool) history.Op {
	o := history.Op{
		Kind:      history.Release,
		Pod:       pod,
		UID:       uid,
		Fence:     fence,
		Confirmed: confirmed || c.remote,
		Begin:     c.rec.Now(),
	}
	q := url.Values{"fence": {strconv.FormatInt(fence, 10)}, "podUid": {uid}}
	if confirmed {
		q.Set("confirmStopped", "true")
	}
	return c.record(o, c.send(ctx, node, http.MethodDelete, podPath(pod), q, nil))
}

func (c *caller) read(ctx context.Context, node int, pod string, kind history.Kind) history.Op {
	o := history.Op{Kind: kind, Pod: pod, Begin: c.rec.Now()}
	var q url.Values
	if kind == history.StaleRead {
		q = url.Values{"consistency": {"stale"}}
	}
	r := c.send(ctx, node, http.MethodGet, podPath(pod), q, nil)
	if r.reason == history.NotFound {
		r.outcome = history.Done
		r.reason = ""
	} else if r.outcome == history.Done {
		var s wire.PodStatus
		if err := json.Unmarshal(r.body, &s); err != nil {
			r.reason = err.Error()
			r.outcome = history.Unknown
		}
		o.Held = holding(s.Allocation)
		o.Waiting = s.Pending.PodUID
	}
	return c.record(o, r)
}

// holding converts an allocation for the history. It returns nil if the allocation is empty.
func holding(a wire.Allocation) *history.Holding {
	if a.ClusterID == "" {
		return nil
	}
	return &history.Holding{
		UID: a.PodUID, Fence: a.Fence, Keys: a.Keys,
		Resting: a.State == wire.AllocationStateResting, Proven: a.Proof.Kind != "",
	}
}
