package client

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// MaxCheckedKeys is the maximum number of keys for [Client.CheckKeys].
const MaxCheckedKeys = 10_000

// beaconWait is how long the servers wait for a beacon node before they answer with a warning. Asking another server sooner
// would only repeat their request.
const beaconWait = 6 * time.Second

// CheckKeys returns the conditions of keys that matter to an operation, and changes nothing. Servers that lack this operation
// answer with a [Problem] of [TypeNotFound].
func (c *Client) CheckKeys(ctx context.Context, check wire.KeyCheck) ([]wire.KeyFinding, error) {
	q := call{method: http.MethodPost, path: "/v1/key-checks", json: check, limit: maxList}
	if check.Operation == wire.KeyCheckOperationExit {
		q.wait = beaconWait
	}
	answer, err := doAs[wire.KeyFindings](ctx, c, q)
	if err != nil {
		return nil, fmt.Errorf("check keys: %w", err)
	}
	return answer.Findings, nil
}
