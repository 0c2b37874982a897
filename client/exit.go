package client

import (
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// TypeNoBeaconNode is the type of a [Problem]: the servers cannot look up validators or submit exits.
const TypeNoBeaconNode = "no-beacon-node"

// TypeBeaconUnavailable is the type of a [Problem]: the servers answer, but cannot use their beacon node.
const TypeBeaconUnavailable = "beacon-unavailable"

// PreviewExit returns what a voluntary exit of the key's validator means.
func (c *Client) PreviewExit(ctx context.Context, pubkey validator.PublicKey) (wire.ExitPreview, error) {
	preview, err := get[wire.ExitPreview](ctx, c, call{method: http.MethodGet, path: exitPath(pubkey)})
	if err != nil {
		return preview, fmt.Errorf("exit of key %s: %w", pubkey, err)
	}
	return preview, nil
}

// ExitValidator signs a voluntary exit, and submits it if the request says so. That cannot be undone.
func (c *Client) ExitValidator(ctx context.Context, pubkey validator.PublicKey, request wire.ExitRequest) (wire.SignedExit, error) {
	exit, err := get[wire.SignedExit](ctx, c, call{method: http.MethodPost, path: exitPath(pubkey), json: request})
	if err != nil {
		return exit, fmt.Errorf("exit of key %s: %w", pubkey, err)
	}
	return exit, nil
}

// RequestExit is the webhook of Lido's ejector: it submits an exit unless the validator already exits.
func (c *Client) RequestExit(ctx context.Context, pubkey validator.PublicKey, index int64) error {
	request := wire.EjectorRequest{ValidatorIndex: strconv.FormatInt(index, 10), ValidatorPubkey: pubkey.String()}
	if _, err := c.do(ctx, call{method: http.MethodPost, path: "/v1/exit-requests", json: request}); err != nil {
		return fmt.Errorf("exit of key %s: %w", pubkey, err)
	}
	return nil
}

func exitPath(pubkey validator.PublicKey) string { return pathKeys + "/" + pubkey.String() + "/exit" }
