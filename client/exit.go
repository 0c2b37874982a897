package client

import (
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// TypeNoBeaconNode is a [Problem] type. It means that the servers cannot look up validators or
// submit exits.
const TypeNoBeaconNode = "no-beacon-node"

// TypeBeaconUnavailable is a [Problem] type. It means that the servers answer, but cannot use their
// beacon node.
const TypeBeaconUnavailable = "beacon-unavailable"

// TypeExitLimit is a [Problem] type. It means that the pool has reached the daily limit of exits
// that the servers allow.
const TypeExitLimit = "exit-limit"

// PreviewExit describes the effects that a voluntary exit of the key's validator would have.
func (c *Client) PreviewExit(ctx context.Context, pubkey validator.PublicKey) (wire.ExitPreview, error) {
	preview, err := doAs[wire.ExitPreview](ctx, c, call{
		method: http.MethodGet,
		path:   exitPath(pubkey),
		wait:   beaconWait,
	})
	if err != nil {
		return preview, fmt.Errorf("exit of key %s: %w", pubkey, err)
	}
	return preview, nil
}

// ExitValidator signs a voluntary exit, and submits it if the request says so. A submitted exit
// cannot be undone.
func (c *Client) ExitValidator(
	ctx context.Context, pubkey validator.PublicKey, request wire.ExitRequest,
) (wire.SignedExit, error) {
	exit, err := doAs[wire.SignedExit](ctx, c, call{
		method: http.MethodPost, path: exitPath(pubkey), json: request, wait: beaconWait,
	})
	if err != nil {
		return exit, fmt.Errorf("exit of key %s: %w", pubkey, err)
	}
	return exit, nil
}

// RequestExit calls the webhook that the servers offer to Lido's Validator Ejector, the daemon that
// forwards Lido's exit requests. The servers submit an exit unless the validator is already
// exiting.
func (c *Client) RequestExit(ctx context.Context, pubkey validator.PublicKey, index int64) error {
	request := wire.EjectorRequest{ValidatorIndex: strconv.FormatInt(index, 10), ValidatorPubkey: pubkey.String()}
	if _, err := c.do(ctx, call{method: http.MethodPost, path: "/v1/exit-requests", json: request}); err != nil {
		return fmt.Errorf("exit of key %s: %w", pubkey, err)
	}
	return nil
}

func exitPath(pubkey validator.PublicKey) string { return pathKeys + "/" + pubkey.String() + "/exit" }

// MaxExitBatch is the maximum number of keys for [Client.PreviewExits] and [Client.SignExits].
const MaxExitBatch = 500

// PreviewExits describes the effects that voluntary exits of several validators would have. The
// servers need only a few requests to their beacon node for the whole batch. Servers that lack this
// operation answer with a [Problem] of [TypeNotFound].
func (c *Client) PreviewExits(ctx context.Context, batch wire.ExitBatch) (wire.ExitPreviews, error) {
	previews, err := doAs[wire.ExitPreviews](ctx, c, call{
		method: http.MethodPost, path: "/v1/exit-previews", json: batch, wait: beaconWait,
	})
	if err != nil {
		return previews, fmt.Errorf("look up validators: %w", err)
	}
	return previews, nil
}

// SignExits signs the voluntary exits of all keys or of none, and submits nothing. The exits are in
// the order of the keys.
func (c *Client) SignExits(ctx context.Context, batch wire.ExitBatch) ([]wire.SignedExit, error) {
	signed, err := doAs[wire.SignedExits](ctx, c, call{
		method: http.MethodPost, path: "/v1/signed-exits", json: batch, wait: derivationTime,
	})
	if err == nil && len(signed.Exits) != len(batch.Pubkeys) {
		err = fmt.Errorf("%w: %d exits for %d keys", ErrAnswer, len(signed.Exits), len(batch.Pubkeys))
	}
	if err != nil {
		return nil, fmt.Errorf("sign exits: %w", err)
	}
	return signed.Exits, nil
}
