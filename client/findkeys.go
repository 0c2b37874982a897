package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// FindKeys iterates over the keys that match any entry of a selection, in the order of their public
// keys, and stops after an error. The selection has 1 to [wire.MaxSelected] entries.
func (c *Client) FindKeys(ctx context.Context, selection wire.KeySelection) iter.Seq2[wire.Key, error] {
	return allPages(func(cursor string) ([]wire.Key, string, error) {
		q := call{method: http.MethodPost, path: pathKeys + "/lookup", json: selection}
		if cursor != "" {
			q.query = url.Values{"cursor": {cursor}}
		}
		page, err := doAs[wire.FoundKeys](ctx, c, q)
		if err != nil {
			return nil, "", fmt.Errorf("look up keys: %w", err)
		}
		return page.Keys, page.NextCursor, nil
	})
}

// KnownKeys returns those of the given keys that the cluster has, with one request for each
// thousand.
func (c *Client) KnownKeys(
	ctx context.Context, pubkeys []validator.PublicKey,
) (map[validator.PublicKey]wire.Key, error) {
	known := make(map[validator.PublicKey]wire.Key)
	for batch := range slices.Chunk(pubkeys, wire.MaxBatchKeys) {
		var selection wire.KeySelection
		for _, pubkey := range batch {
			selection.Pubkeys = append(selection.Pubkeys, pubkey.String())
		}
		for key, err := range c.FindKeys(ctx, selection) {
			if err != nil {
				return nil, err
			}
			pubkey, err := validator.ParsePublicKey(key.Pubkey)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
			}
			known[pubkey] = key
		}
	}
	return known, nil
}

// KeysOf returns the given keys in their order. If a key does not exist, it returns the keys before
// it, and the error of [Client.Key].
func (c *Client) KeysOf(ctx context.Context, pubkeys []validator.PublicKey) ([]wire.Key, error) {
	known, err := c.KnownKeys(ctx, pubkeys)
	if err != nil {
		return nil, err
	}
	keys := make([]wire.Key, 0, len(pubkeys))
	for _, pubkey := range pubkeys {
		key, isKnown := known[pubkey]
		if !isKnown {
			key, err = c.Key(ctx, pubkey)
			if err != nil {
				return keys, err
			}
		}
		keys = append(keys, key)
	}
	return keys, nil
}
