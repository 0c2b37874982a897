package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// UnretireKey undoes an operator's retirement, and returns the key. It is then in quarantine, as
// after an import. The fence is that of the retired key. A key that is not retired does not change,
// so the call is safe to repeat. A Problem of type wrong-state says why a key cannot return.
func (c *Client) UnretireKey(ctx context.Context, pubkey validator.PublicKey, fence int64) (wire.Key, error) {
	key, err := doAs[wire.Key](ctx, c, call{
		method: http.MethodPost,
		path:   pathKeys + "/" + pubkey.String() + "/unretire",
		json:   wire.RetiredKey{Fence: fence},
	})
	if err != nil {
		return key, fmt.Errorf("undo the retirement of key %s: %w", pubkey, err)
	}
	return key, nil
}
