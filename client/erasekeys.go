package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// MaxErasedKeys is the maximum number of keys in one erasure.
const MaxErasedKeys = 1000

// EraseKeys removes the secrets of imported keys from the cluster, and returns the keys. It erases
// either all of them or none, and is safe to repeat. Each key's stake must be withdrawn, or the key
// must be exported. A Problem of type wrong-state says why a key is refused.
//
// With openedExports the caller confirms that the keystores of these exports were opened. The ID of
// a key's export is its RetiredDetail. If no keystore exists, nobody can sign with the key again.
//
// Older backups keep the encrypted secrets. So do the nodes' disks, for up to three weeks.
func (c *Client) EraseKeys(
	ctx context.Context, keys []validator.PublicKey, openedExports []string,
) ([]wire.Key, error) {
	request := wire.KeyErasure{OpenedExports: openedExports}
	for _, key := range keys {
		request.Pubkeys = append(request.Pubkeys, key.String())
	}
	answer, err := doAs[wire.ErasedKeys](ctx, c, call{
		method: http.MethodPost,
		path:   pathKeys + "/erase",
		json:   request,
	})
	if err != nil {
		return nil, fmt.Errorf("erase keys: %w", err)
	}
	return answer.Erased, nil
}
