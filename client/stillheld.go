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
	// ErrKeysLost is wrapped when the caller has keys that are no longer allocated to its pod.
	// Another pod may hold them, so they must not sign.
	ErrKeysLost = errors.New("keys no longer belong to the pod")
	// ErrRefused is wrapped when it is certain that the cluster accepted no request for keys: the
	// request was rejected, and no earlier attempt can have succeeded.
	ErrRefused = errors.New("rejected")
)

// refusedError makes an error match ErrRefused without changing its text.
type refusedError struct{ error }

func (r refusedError) Unwrap() error { return r.error }

// Is implements the interface of [errors.Is].
func (r refusedError) Is(target error) bool { return target == ErrRefused }

// markRefused makes an error match ErrRefused if it is a definite rejection. If uncertain is true,
// an earlier attempt may have succeeded, so the error is returned unchanged.
func markRefused(err error, uncertain bool) error {
	p, answered := errors.AsType[*Problem](err)
	fromKeysteward := answered && p.Type != typeBlank
	isClientError := fromKeysteward && p.Status >= 400 && p.Status < 500
	definite := isClientError && p.Status != http.StatusRequestTimeout && !isTemporary(p.Status)
	notReceived := errors.Is(err, ErrKeysLost) || errors.Is(err, ErrRequest) || isWrongPort(err)
	if !uncertain && (definite || notReceived) {
		return refusedError{err}
	}
	return err
}

// checkStillHeld returns ErrKeysLost if the caller has keys that the cluster no longer allocates to
// its pod. Three cases are not errors:
//
//   - The pod was recreated, and the keys are still allocated to its previous UID. The new pod will
//     take them over.
//   - The pod has no allocation, but it has a pending request with this UID. The keys may be
//     reserved for that request.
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
	if status.Allocation.PodUID == "" && p.PodUID == asked.PodUID && int64(p.Keys+p.LostKeys) >= asked.Keys {
		return retired, nil
	}
	podKeys := map[string]bool{}
	for _, key := range status.Allocation.Keys {
		podKeys[key] = true
	}
	for _, key := range has {
		if podKeys[key.String()] {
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

// Retired lists the caller's keys that the cluster has retired. No pod gets them again.
type Retired struct {
	// Ended are keys of validators that have ended on the chain, which sign nothing.
	Ended []validator.PublicKey
	// Revoked are keys retired for another reason, usually by an operator. They must not
	// sign.
	Revoked []validator.PublicKey
}

// endingReasons contains the retirement reasons that put a key into Retired.Ended.
var endingReasons = map[string]bool{
	"exited": true, "slashed": true, "withdrawn": true, "consolidated": true, "unregistered": true,
}

func (r Retired) includes(key validator.PublicKey) bool {
	for _, list := range [][]validator.PublicKey{r.Ended, r.Revoked} {
		for _, k := range list {
			if k == key {
				return true
			}
		}
	}
	return false
}

// addIfRetired asks the cluster whether a key is retired. If it is, addIfRetired adds the key to r
// and returns true.
func (c *Client) addIfRetired(
	ctx context.Context, r *Retired, pubkey validator.PublicKey, retryOptions call,
) (bool, error) {
	key, err := doAs[wire.Key](ctx, c, call{
		method:       http.MethodGet,
		path:         pathKeys + "/" + pubkey.String(),
		retryForever: retryOptions.retryForever,
		onRetry:      retryOptions.onRetry,
	})
	switch {
	case IsType(err, TypeNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("key %s: %w", pubkey, err)
	case key.Pubkey != pubkey.String():
		return false, fmt.Errorf("%w: requested key %s, got %q", ErrAnswer, pubkey, key.Pubkey)
	case key.State != wire.KeyStateRetired:
		return false, nil
	case endingReasons[key.RetiredReason]:
		r.Ended = append(r.Ended, pubkey)
	default:
		r.Revoked = append(r.Revoked, pubkey)
	}
	return true, nil
}

// addRetiredMeanwhile finds the caller's keys that were retired while it waited for its allocation,
// and adds them to r. If a key is missing from the allocation for another reason, the caller must
// detect that itself.
func (c *Client) addRetiredMeanwhile(
	ctx context.Context, r *Retired, has []validator.PublicKey, a wire.Allocation, retryOptions call,
) error {
	granted := map[string]bool{}
	for _, key := range a.Keys {
		granted[key] = true
	}
	for _, key := range has {
		if granted[key.String()] || r.includes(key) {
			continue
		}
		if _, err := c.addIfRetired(ctx, r, key, retryOptions); err != nil {
			return err
		}
	}
	return nil
}
