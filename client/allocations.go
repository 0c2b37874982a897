package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	pathAllocations = "/v1/allocations"
	pathAssignments = "/assignments"

	// maxWait is the longest time that a server keeps a request open before it answers.
	maxWait = time.Minute
)

// Allocate sends one request for a pod's keys. Exactly one of the three results is non-nil. Repeat
// the call while the allocation is pending. The argument wait is how long the server may delay its
// answer while keys are pending, at most a minute. The secrets stay encrypted: use AllocateKeys to
// decrypt them.
func (c *Client) Allocate(
	ctx context.Context, request wire.AllocationRequest, wait time.Duration,
) (*wire.Allocation, *wire.PendingAllocation, error) {
	answer, err := c.allocate(ctx, request, wait, call{})
	return answer.allocation, answer.pending, err
}

// allocationAnswer is the answer to one POST of an allocation.
type allocationAnswer struct {
	allocation *wire.Allocation
	pending    *wire.PendingAllocation
	retryAfter time.Duration
	// uncertain means that an earlier attempt may have succeeded. This field is valid even if
	// allocate returns an error.
	uncertain bool
}

// allocate sends one request for a pod's keys, with the retry options from q. See
// [Client.Allocate].
func (c *Client) allocate(
	ctx context.Context, request wire.AllocationRequest, wait time.Duration, q call,
) (allocationAnswer, error) {
	var answer allocationAnswer
	if err := checkRequest(request); err != nil {
		return answer, err
	}
	q.method = http.MethodPost
	q.path = pathAllocations
	q.json = request
	wait = min(wait, maxWait)
	if wait > 0 {
		q.query = url.Values{"wait": {wait.String()}}
		q.wait = wait
	}
	r, err := c.do(ctx, q)
	answer.uncertain = r.uncertain
	if err != nil {
		return answer, fmt.Errorf("allocate keys for pod %s/%s: %w", request.Namespace, request.Pod, err)
	}
	switch r.status {
	case http.StatusOK:
		allocation, err := decode[wire.Allocation](r)
		if err == nil {
			answer.allocation = &allocation
		}
		return answer, err
	case http.StatusAccepted:
		pending, err := decode[wire.PendingAllocation](r)
		if err == nil {
			answer.pending = &pending
			answer.retryAfter = retryAfter(r.header)
		}
		return answer, err
	default:
		return answer, fmt.Errorf("%w: unexpected status %d in response to an allocation request", ErrAnswer, r.status)
	}
}

// ReleaseOptions describe what to release.
type ReleaseOptions struct {
	Namespace, Pod string
	// PodUID prevents the release of another pod that has the same name. It is required with
	// ConfirmStopped.
	PodUID string
	// Fence is the fencing token of the allocation. With the value 0, the call withdraws the pod's
	// pending request for keys.
	Fence int64
	// ConfirmStopped confirms that the pod has stopped permanently.
	ConfirmStopped bool
}

func (o ReleaseOptions) check() error {
	if o.PodUID != "" {
		return CheckPodUID(o.PodUID)
	}
	if o.ConfirmStopped {
		// Without the UID, the confirmation could apply to a newer pod with the same name.
		return fmt.Errorf("%w: confirming that pod %s/%s is stopped needs its UID", ErrRequest, o.Namespace, o.Pod)
	}
	return nil
}

// Release releases a pod's keys. A Problem of type stale-fence means that the allocation has
// changed. A Problem of type not-found means that the pod has no allocation, or none with this UID.
func (c *Client) Release(ctx context.Context, o ReleaseOptions) error {
	q, err := podCall(http.MethodDelete, o.Namespace, o.Pod)
	if err != nil {
		return err
	}
	if err := o.check(); err != nil {
		return err
	}
	q.query = url.Values{"fence": {strconv.FormatInt(o.Fence, 10)}}
	if o.PodUID != "" {
		q.query.Set("podUid", o.PodUID)
	}
	if o.ConfirmStopped {
		q.query.Set("confirmStopped", "true")
	}
	r, err := c.do(ctx, q)
	if err != nil && r.uncertain {
		err = c.wasReleased(ctx, o, err)
	}
	if err != nil {
		return fmt.Errorf("release the keys of pod %s/%s: %w", o.Namespace, o.Pod, err)
	}
	return nil
}

// wasReleased checks whether a release succeeded although its answer was lost. The argument refusal
// is the error of the retry. wasReleased returns nil if the earlier attempt released the keys, and
// refusal otherwise.
func (c *Client) wasReleased(ctx context.Context, o ReleaseOptions, refusal error) error {
	switch {
	case IsType(refusal, TypeNotFound):
		return nil
	case !IsType(refusal, TypeStaleFence):
		return refusal
	}
	status, err := c.Allocation(ctx, o.Namespace, o.Pod)
	hasSuccessor := err == nil && o.PodUID != "" && status.Allocation.PodUID != o.PodUID
	if IsType(err, TypeNotFound) || hasSuccessor {
		return nil
	}
	if err != nil {
		return errors.Join(refusal, err)
	}
	// Keys in quarantine show that the earlier attempt succeeded. With ConfirmStopped that is not
	// enough, because the keys may be in quarantine without the confirmation.
	if status.Allocation.State == wire.AllocationStateResting && !o.ConfirmStopped {
		return nil
	}
	return refusal
}

// Allocation returns a pod's allocation and its pending request for keys. If only one of the two
// exists, the missing one has an empty cluster ID. A Problem of type not-found means that neither
// exists.
func (c *Client) Allocation(ctx context.Context, namespace, pod string) (wire.PodStatus, error) {
	return c.podStatus(ctx, namespace, pod, call{})
}

// podStatus fetches a pod's allocation and its pending request for keys, with the given retry
// options.
func (c *Client) podStatus(ctx context.Context, namespace, pod string, retryOptions call) (wire.PodStatus, error) {
	q, err := podCall(http.MethodGet, namespace, pod)
	if err != nil {
		return wire.PodStatus{}, err
	}
	q.retryForever = retryOptions.retryForever
	q.onRetry = retryOptions.onRetry
	status, err := doAs[wire.PodStatus](ctx, c, q)
	if err != nil {
		return status, fmt.Errorf("allocation of pod %s/%s: %w", namespace, pod, err)
	}
	return status, nil
}

// Assignments returns the keys of each pod, sorted by namespace and pod. With stale consistency,
// any node may answer, and the answer says how old its data is.
func (c *Client) Assignments(ctx context.Context, consistency wire.Consistency) (wire.Assignments, error) {
	return c.Pool("").Assignments(ctx, consistency)
}

// Assignments returns the keys that each pod has from this pool. See [Client.Assignments].
func (p Pool) Assignments(ctx context.Context, consistency wire.Consistency) (wire.Assignments, error) {
	q := p.listCall(pathAssignments, "consistency", string(consistency))
	q.limit = maxList
	assignments, err := doAs[wire.Assignments](ctx, p.c, q)
	if err != nil {
		return assignments, fmt.Errorf("assignments: %w", err)
	}
	return assignments, nil
}

// podCall builds a request to the API path of one pod's allocation.
func podCall(method, namespace, pod string) (call, error) {
	if err := CheckPod(namespace, pod); err != nil {
		return call{}, err
	}
	return call{method: method, path: pathAllocations + "/" + namespace + "/" + pod}, nil
}
