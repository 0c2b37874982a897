package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Pause stops the remote signer from signing for the request's targets. It cannot stop pods that
// sign locally with their own keystores. The answer says how many keys such pods have.
func (c *Client) Pause(ctx context.Context, request wire.PauseRequest) (wire.Pauses, error) {
	answer, err := doAs[wire.Pauses](ctx, c, call{method: http.MethodPost, path: "/v1/signing/pause", json: request})
	if err != nil {
		return answer, fmt.Errorf("pause signing: %w", err)
	}
	return answer, nil
}

// Resume ends the signing pauses that were set for the request's targets, and returns the pauses
// that remain. Pauses with a wider or narrower scope stay in force. For example, resuming a pool
// does not end the pause of one of its keys.
func (c *Client) Resume(ctx context.Context, request wire.ResumeRequest) (wire.Pauses, error) {
	answer, err := doAs[wire.Pauses](ctx, c, call{method: http.MethodPost, path: "/v1/signing/resume", json: request})
	if err != nil {
		return answer, fmt.Errorf("resume signing: %w", err)
	}
	return answer, nil
}

// Pauses lists the signing pauses, beginning with the one that has the widest scope.
func (c *Client) Pauses(ctx context.Context) (wire.Pauses, error) {
	answer, err := doAs[wire.Pauses](ctx, c, call{method: http.MethodGet, path: "/v1/signing/pauses"})
	if err != nil {
		return answer, fmt.Errorf("list pauses: %w", err)
	}
	return answer, nil
}

// ConfirmStoppedWith confirms that no other validator client uses a key. Unlike
// [Client.ConfirmStopped], it lets the caller set every field of the request.
func (c *Client) ConfirmStoppedWith(ctx context.Context, pubkey validator.PublicKey, stopped wire.StoppedKey) error {
	return c.confirmStopped(ctx, pubkey, stopped)
}
