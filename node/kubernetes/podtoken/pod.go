package podtoken

import (
	"context"
	"errors"
)

// Pod is the pod to which a token is bound. Its fields come from the review by Kubernetes, or from
// claims whose signature was verified.
type Pod struct {
	Namespace, Name, UID string
	// ServiceAccount is the name of the pod's service account.
	ServiceAccount string
}

var (
	// ErrRefused is wrapped when the token is rejected. Its text contains no part of the token and
	// may be returned to the caller.
	ErrRefused = errors.New("pod token rejected")
	// ErrUnavailable is wrapped when the token could not be verified.
	ErrUnavailable = errors.New("cannot verify pod tokens")
)

// Reviewer verifies pod tokens. Errors wrap [ErrRefused] or [ErrUnavailable].
type Reviewer interface {
	// Review returns the pod to which the token is bound. [Cache.Probe] passes the empty token,
	// which is rejected if reviews work.
	Review(ctx context.Context, token string) (Pod, error)
}
