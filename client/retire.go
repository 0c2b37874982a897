package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// TypeKeyInUse is a [Problem] type. It means that the key is held by a pod, is in quarantine, or has a pending deposit.
const TypeKeyInUse = "key-in-use"

// TypeOnlyCopy is a [Problem] type. It means that the key was imported. The mnemonic cannot restore its secret, and the
// cluster may have the only copy.
const TypeOnlyCopy = "only-copy"

// RetireKey retires a key permanently and returns it. A Problem of type key-in-use or only-copy means that the key can be
// retired only with force.
func (c *Client) RetireKey(ctx context.Context, pubkey validator.PublicKey, reason string, force bool) (wire.Key, error) {
	key, err := doAs[wire.Key](ctx, c,
		call{method: http.MethodPost, path: pathKeys + "/" + pubkey.String() + "/retire", json: wire.Retirement{Reason: reason, Force: force}})
	if err != nil {
		return key, fmt.Errorf("retire key %s: %w", pubkey, err)
	}
	return key, nil
}
