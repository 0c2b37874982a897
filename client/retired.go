package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Retired lists the caller's keys that the cluster has retired. No pod gets them again.
type Retired struct {
	// Ended are keys of exited, slashed or withdrawn validators, which sign nothing.
	Ended []validator.PublicKey
	// Revoked are keys retired for another reason, usually by an operator. They must not
	// sign.
	Revoked []validator.PublicKey
}

// endedBy contains the retirement reasons that put a key into Retired.Ended.
var endedBy = map[string]bool{"exited": true, "slashed": true, "withdrawn": true}

func (r Retired) includes(key validator.PublicKey) bool {
	for _, list := range [][]validator.PublicKey{r.Ended, r.Revoked} {
		for _, k := range list {
			if k == key {
				return true
			}
		}
	}
	return false
}

// addIfRetired asks the cluster whether a key is retired. If it is, addIfRetired adds the key to r and returns true.
func (c *Client) addIfRetired(ctx context.Context, r *Retired, pubkey validator.PublicKey, retryOptions call) (bool, error) {
	key, err := doAs[wire.Key](ctx, c, call{
		method: http.MethodGet, path: pathKeys + "/" + pubkey.String(), retryForever: retryOptions.retryForever, trouble: retryOptions.trouble,
	})
	switch {
	case IsType(err, TypeNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("key %s: %w", pubkey, err)
	case key.Pubkey != pubkey.String():
		return false, fmt.Errorf("%w: requested key %s, got %q", ErrAnswer, pubkey, key.Pubkey)
	case key.State != wire.KeyStateRetired:
		return false, nil
	case endedBy[key.RetiredReason]:
		r.Ended = append(r.Ended, pubkey)
	default:
		r.Revoked = append(r.Revoked, pubkey)
	}
	return true, nil
}

// addRetiredMeanwhile finds the caller's keys that were retired while it waited for its allocation, and adds them to r. If a
// key is missing from the allocation for another reason, the caller must detect that itself.
func (c *Client) addRetiredMeanwhile(
	ctx context.Context, r *Retired, has []validator.PublicKey, a wire.Allocation, retryOptions call,
) error {
	granted := map[string]bool{}
	for _, key := range a.Keys {
		granted[key] = true
	}
	for _, key := range has {
		if granted[key.String()] || r.includes(key) {
			continue
		}
		if _, err := c.addIfRetired(ctx, r, key, retryOptions); err != nil {
			return err
		}
	}
	return nil
}
