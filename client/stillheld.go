package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var (
	// ErrKeysLost is wrapped when the caller has keys that are no longer allocated to its pod. Another pod may hold them, so
	// they must not sign.
	ErrKeysLost = errors.New("keys no longer belong to the pod")
	// ErrRefused is wrapped when it is certain that the cluster accepted no request for keys: the request was rejected, and
	// no earlier attempt can have succeeded.
	ErrRefused = errors.New("rejected")
)

// refused makes an error match ErrRefused without changing its text.
type refused struct{ error }

func (r refused) Unwrap() error { return r.error }

// Is implements the interface of [errors.Is].
func (r refused) Is(target error) bool { return target == ErrRefused }

// markRefused makes an error match ErrRefused if it is a definite rejection. If asked is true, an earlier attempt may have
// succeeded, so the error is returned unchanged.
func markRefused(err error, asked bool) error {
	p, answered := errors.AsType[*Problem](err)
	definite := answered && p.Status >= 400 && p.Status < 500 && p.Status != http.StatusRequestTimeout && !isTemporary(p.Status)
	if !asked && (definite || errors.Is(err, ErrKeysLost) || errors.Is(err, ErrRequest)) {
		return refused{err}
	}
	return err
}

// checkStillHeld returns ErrKeysLost if the caller has keys that the cluster no longer allocates to its pod. Three cases are
// not errors:
//
//   - The pod was recreated, and the keys are still allocated to its previous UID. The new pod will take them over.
//   - The pod has no allocation, but it has a pending request with this UID. The keys may be reserved for that request.
//   - The keys are retired, so no other pod gets them. They are returned in the result.
func (c *Client) checkStillHeld(
	ctx context.Context, asked wire.AllocationRequest, has []validator.PublicKey, retryOptions call,
) (Retired, error) {
	var retired Retired
	if len(has) == 0 {
		return retired, nil
	}
	status, err := c.podStatus(ctx, asked.Namespace, asked.Pod, retryOptions)
	if err != nil && !IsType(err, TypeNotFound) {
		return retired, err
	}
	p := status.Pending
	if status.Allocation.PodUID == "" && p.PodUID == asked.PodUID && int64(p.Keys) >= asked.Keys {
		return retired, nil
	}
	its := map[string]bool{}
	for _, key := range status.Allocation.Keys {
		its[key] = true
	}
	for _, key := range has {
		if its[key.String()] {
			continue
		}
		isRetired, err := c.addIfRetired(ctx, &retired, key, retryOptions)
		if err != nil {
			return retired, err
		}
		if !isRetired {
			return retired, fmt.Errorf("%w: pod %s/%s does not hold %s", ErrKeysLost, asked.Namespace, asked.Pod, key)
		}
	}
	return retired, nil
}
