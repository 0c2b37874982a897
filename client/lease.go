package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/keysteward/keysteward/api/wire"
)

// RenewLease renews the key lease of the pod with this UID. If the pod has no lease yet and begin
// is true, RenewLease starts one. If the pod has none and begin is false, RenewLease only returns
// the lease duration.
//
// The caller promises that the pod stops signing once half of the lease duration has passed. The
// time counts from the beginning of the call, whether or not an answer arrives.
//
// A Problem of type not-the-holder means that the pod has lost its keys. A Problem of type
// leases-off means that the servers run without leases. An answer from a different cluster than
// before is an error.
func (c *Client) RenewLease(ctx context.Context, namespace, pod, podUID string, begin bool) (wire.Lease, error) {
	q, err := podCall(http.MethodPost, namespace, pod)
	if err != nil {
		return wire.Lease{}, err
	}
	if err := CheckPodUID(podUID); err != nil {
		return wire.Lease{}, err
	}
	q.path += "/lease"
	q.retryGatewayErrors = true
	q.query = url.Values{"podUid": {podUID}}
	if begin {
		q.query.Set("begin", "true")
	}
	lease, err := doAs[wire.Lease](ctx, c, q)
	switch {
	case IsType(err, TypeNotTheHolder):
		err = c.confirmCluster(ctx, err)
	case err == nil && lease.DurationMs < 1:
		err = fmt.Errorf("%w: invalid lease duration of %d ms", ErrAnswer, lease.DurationMs)
	case err == nil:
		err = c.checkClusterID(lease.ClusterID)
	}
	if err != nil {
		return wire.Lease{}, fmt.Errorf("lease of pod %s/%s: %w", namespace, pod, err)
	}
	return lease, nil
}

// confirmCluster checks that a refused lease renewal came from the same cluster as this client's
// earlier answers. If so, it returns refusal unchanged. A different cluster would refuse merely
// because it does not know the pod. In that case the returned error does not wrap refusal, so that
// the caller does not conclude that the pod has lost its keys.
func (c *Client) confirmCluster(ctx context.Context, refusal error) error {
	c.mu.Lock()
	known := c.clusterID
	c.mu.Unlock()
	if known == "" {
		return refusal
	}
	id, err := c.awaitClusterID(ctx, call{onRetry: func(error) {}})
	if err != nil {
		return fmt.Errorf("identify the cluster that rejected the lease: %w", err)
	}
	if id != known {
		return fmt.Errorf("%w: it is from cluster %q, but earlier answers were from %q", ErrAnswer, id, known)
	}
	return refusal
}
