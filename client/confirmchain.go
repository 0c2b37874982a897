package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/keysteward/keysteward/api/wire"
)

// MaxConfirmedKeys is the maximum number of public keys in one [wire.ChainConfirmation].
const MaxConfirmedKeys = 1000

// ConfirmChain confirms that the former signers of keys followed the chain of the servers' beacon nodes, so that the keys can
// attest while that chain justifies nothing. A key can be slashed if that is untrue. With dryRun, nothing is changed.
func (c *Client) ConfirmChain(ctx context.Context, keys wire.ChainConfirmation, dryRun bool) (wire.ConfirmedChain, error) {
	request := call{method: http.MethodPost, path: pathKeys + "/confirm-chain", json: keys}
	if dryRun {
		request.query = url.Values{"dryRun": {"true"}}
	}
	confirmed, err := doAs[wire.ConfirmedChain](ctx, c, request)
	if err != nil {
		return confirmed, fmt.Errorf("confirm the chain: %w", err)
	}
	return confirmed, nil
}
