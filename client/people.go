package client

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	pathSuspensions = "/v1/suspensions"
	// suspensionWait is how long the server waits for the Kubernetes clusters.
	suspensionWait = 20 * time.Second
)

// Suspensions returns the suspended people: first those identified by email address, then those
// identified by OIDC subject.
func (c *Client) Suspensions(ctx context.Context) ([]wire.Suspension, error) {
	list, err := doAs[wire.Suspensions](ctx, c, call{method: http.MethodGet, path: pathSuspensions})
	if err != nil {
		return nil, fmt.Errorf("list the suspended people: %w", err)
	}
	return list.Suspensions, nil
}

// Suspend bars a person from signing in, and deletes the person's service accounts. The result
// names the Kubernetes clusters in which the deletion is pending. Repeating the call checks the
// clusters again.
func (c *Client) Suspend(ctx context.Context, p wire.Person) (wire.SuspensionResult, error) {
	result, err := doAs[wire.SuspensionResult](ctx, c, call{
		method: http.MethodPost, path: pathSuspensions, json: p, wait: suspensionWait,
	})
	if err != nil {
		return result, fmt.Errorf("suspend the person: %w", err)
	}
	return result, nil
}

// LiftSuspension ends a suspension. The argument p must identify the person in the same way as the
// suspension does. The error has [TypeNotFound] if there is no such suspension.
func (c *Client) LiftSuspension(ctx context.Context, p wire.Person) (wire.Suspension, error) {
	lifted, err := doAs[wire.Suspension](ctx, c, call{
		method: http.MethodPost,
		path:   pathSuspensions + "/lift",
		json:   p,
	})
	if err != nil {
		return lifted, fmt.Errorf("lift the suspension: %w", err)
	}
	return lifted, nil
}
