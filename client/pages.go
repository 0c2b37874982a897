package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	pathKeys     = "/v1/keys"
	pathDeposits = "/v1/deposits"
)

// Key returns one key by its public key.
func (c *Client) Key(ctx context.Context, pubkey validator.PublicKey) (wire.Key, error) {
	key, err := doAs[wire.Key](ctx, c, call{method: http.MethodGet, path: pathKeys + "/" + pubkey.String()})
	if err != nil {
		return key, fmt.Errorf("key %s: %w", pubkey, err)
	}
	return key, nil
}

// KeyPage returns the page of keys after the cursor, or the first page if the cursor is empty. An
// empty state matches all keys.
func (c *Client) KeyPage(ctx context.Context, state wire.KeyState, cursor string) (wire.KeyPage, error) {
	return c.Pool("").KeyPage(ctx, state, cursor)
}

// KeyPage returns one page of this pool's keys. See [Client.KeyPage].
func (p Pool) KeyPage(ctx context.Context, state wire.KeyState, cursor string) (wire.KeyPage, error) {
	return p.KeyPageOfPods(ctx, PodFilter{}, state, cursor)
}

// PodFilter selects the keys that pods have, have reserved, or have left in quarantine. An empty
// field matches all.
type PodFilter struct{ Namespace, Pod string }

// KeyPageOfPods is [Pool.KeyPage] for the keys of some pods. The counts cover all keys of the pool.
func (p Pool) KeyPageOfPods(
	ctx context.Context, pods PodFilter, state wire.KeyState, cursor string,
) (wire.KeyPage, error) {
	q := p.listCall(pathKeys, "state", string(state), "cursor", cursor, "namespace", pods.Namespace, "pod", pods.Pod)
	page, err := doAs[wire.KeyPage](ctx, p.c, q)
	if err != nil {
		return page, fmt.Errorf("keys: %w", err)
	}
	return page, nil
}

// KeysWithValidatorIndex returns the keys that are known to have this validator index on the beacon
// chain. Normally there is at most one.
func (c *Client) KeysWithValidatorIndex(ctx context.Context, index uint64) ([]wire.Key, error) {
	page, err := doAs[wire.KeyPage](ctx, c,
		c.Pool("").listCall(pathKeys, "validatorIndex", strconv.FormatUint(index, 10)))
	if err != nil {
		return nil, fmt.Errorf("keys: %w", err)
	}
	return page.Keys, nil
}

// Keys iterates over the keys in the order of their public keys, and stops after an error. An empty
// state matches all keys.
func (c *Client) Keys(ctx context.Context, state wire.KeyState) iter.Seq2[wire.Key, error] {
	return c.Pool("").Keys(ctx, state)
}

// Keys iterates over this pool's keys. See [Client.Keys].
func (p Pool) Keys(ctx context.Context, state wire.KeyState) iter.Seq2[wire.Key, error] {
	return allPages(func(cursor string) ([]wire.Key, string, error) {
		page, err := p.KeyPage(ctx, state, cursor)
		return page.Keys, page.NextCursor, err
	})
}

// Deposit returns the deposit for one public key.
func (c *Client) Deposit(ctx context.Context, pubkey validator.PublicKey) (wire.Deposit, error) {
	deposit, err := doAs[wire.Deposit](ctx, c, call{method: http.MethodGet, path: pathDeposits + "/" + pubkey.String()})
	if err != nil {
		return deposit, fmt.Errorf("deposit for %s: %w", pubkey, err)
	}
	return deposit, nil
}

// DepositPage returns the page of deposits after the cursor, or the first page if the cursor is
// empty. An empty state matches all deposits.
func (c *Client) DepositPage(ctx context.Context, state wire.DepositState, cursor string) (wire.DepositPage, error) {
	return c.Pool("").DepositPage(ctx, state, cursor)
}

// DepositPage returns one page of this pool's deposits. See [Client.DepositPage].
func (p Pool) DepositPage(ctx context.Context, state wire.DepositState, cursor string) (wire.DepositPage, error) {
	return p.DepositPageOfPods(ctx, PodFilter{}, state, cursor)
}

// DepositPageOfPods is [Pool.DepositPage] for the keys of some pods. The counts cover all deposits
// of the pool.
func (p Pool) DepositPageOfPods(
	ctx context.Context, pods PodFilter, state wire.DepositState, cursor string,
) (wire.DepositPage, error) {
	q := p.listCall(pathDeposits,
		"state", string(state), "cursor", cursor, "namespace", pods.Namespace, "pod", pods.Pod)
	page, err := doAs[wire.DepositPage](ctx, p.c, q)
	if err != nil {
		return page, fmt.Errorf("deposits: %w", err)
	}
	return page, nil
}

// Deposits iterates over the deposits in the order of their public keys, and stops after an error.
// An empty state matches all deposits.
func (c *Client) Deposits(ctx context.Context, state wire.DepositState) iter.Seq2[wire.Deposit, error] {
	return c.Pool("").Deposits(ctx, state)
}

// Deposits iterates over this pool's deposits. See [Client.Deposits].
func (p Pool) Deposits(ctx context.Context, state wire.DepositState) iter.Seq2[wire.Deposit, error] {
	return allPages(func(cursor string) ([]wire.Deposit, string, error) {
		page, err := p.DepositPage(ctx, state, cursor)
		return page.Deposits, page.NextCursor, err
	})
}

// listCall builds a GET request for a list, filtered by this pool. The argument pairs holds query
// parameters as name, value, name, value. Parameters with an empty value are omitted.
func (p Pool) listCall(path string, pairs ...string) call {
	query := url.Values{}
	for pair := range slices.Chunk(append(pairs, "pool", p.name), 2) {
		if pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return call{method: http.MethodGet, path: path, query: query}
}

// allPages yields the items of all pages. A repeated cursor is an error, because the iteration
// would never end.
func allPages[T any](page func(cursor string) ([]T, string, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		seen := map[string]bool{"": true}
		for cursor := ""; ; {
			items, next, err := page(cursor)
			if err != nil {
				yield(none, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if next == "" {
				return
			}
			if seen[next] {
				yield(none, fmt.Errorf("%w: the server repeated a page", ErrAnswer))
				return
			}
			seen[next] = true
			cursor = next
		}
	}
}
