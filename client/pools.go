package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/keysteward/keysteward/api/wire"
)

const pathPools = "/v1/pools"

// DefaultPool is the pool that is used if no pool is specified. Its settings come from the servers'
// flags.
const DefaultPool = "default"

// TypeNoKeystores is a [Problem] type. It means that the pool does not allow its secret keys to
// leave the cluster.
const TypeNoKeystores = "no-keystores"

// MaxMovedKeys is the maximum number of keys for [Pool.MoveKeys].
const MaxMovedKeys = 1000

// Pool sends the requests about one pool.
type Pool struct {
	c    *Client
	name string
}

// Pool returns a handle for the pool with this name, without sending a request. With an empty name,
// lists cover all pools, new keys are imported into [DefaultPool], and retired keys that are
// imported again return to their former pools.
func (c *Client) Pool(name string) Pool { return Pool{c, name} }

// Pools returns the pools that the caller may see: [DefaultPool], then the others by name.
func (c *Client) Pools(ctx context.Context) ([]wire.Pool, error) {
	list, err := doAs[wire.PoolList](ctx, c, call{method: http.MethodGet, path: pathPools, limit: maxList})
	if err != nil {
		return nil, fmt.Errorf("pools: %w", err)
	}
	return list.Pools, nil
}

// Get returns the pool's settings and counts.
func (p Pool) Get(ctx context.Context) (wire.Pool, error) {
	return askPool[wire.Pool](ctx, p, "read", call{method: http.MethodGet})
}

// Put creates the pool or replaces its settings.
func (p Pool) Put(ctx context.Context, spec wire.PoolSpec) (wire.Pool, error) {
	return askPool[wire.Pool](ctx, p, "apply", call{method: http.MethodPut, json: spec})
}

// Check returns the pool as Put would return it, but stores nothing.
func (p Pool) Check(ctx context.Context, spec wire.PoolSpec) (wire.Pool, error) {
	return askPool[wire.Pool](ctx, p, "check", call{
		method: http.MethodPut,
		json:   spec,
		query:  url.Values{"dryRun": {"true"}},
	})
}

// Delete deletes a pool that has only retired keys.
func (p Pool) Delete(ctx context.Context) error {
	r, err := p.do(ctx, "delete", call{method: http.MethodDelete})
	if r.uncertain && IsType(err, TypeNotFound) {
		// An earlier attempt succeeded, but its answer was lost.
		return nil
	}
	return err
}

// MoveKeys moves up to [MaxMovedKeys] keys ("0x…") into the pool. It moves either all of them or
// none.
func (p Pool) MoveKeys(ctx context.Context, pubkeys []string) error {
	move := wire.KeyMove{Pool: p.name, Pubkeys: pubkeys}
	if _, err := p.c.do(ctx, call{method: http.MethodPost, path: pathKeys + "/move", json: move}); err != nil {
		return fmt.Errorf("move keys to pool %s: %w", p.name, err)
	}
	return nil
}

// CheckMove returns what [Pool.MoveKeys] would do, and changes nothing.
func (p Pool) CheckMove(ctx context.Context, pubkeys []string) (wire.MoveEffects, error) {
	effects, err := doAs[wire.MoveEffects](ctx, p.c, call{
		method: http.MethodPost, path: pathKeys + "/move", query: url.Values{"dryRun": {"true"}},
		json: wire.KeyMove{Pool: p.name, Pubkeys: pubkeys},
	})
	if err != nil {
		return effects, fmt.Errorf("move keys to pool %s: %w", p.name, err)
	}
	return effects, nil
}

// do sends a call whose path is relative to the pool's path. It prefixes errors with "<what> pool
// <name>", as in "delete pool lido".
func (p Pool) do(ctx context.Context, what string, q call) (reply, error) {
	if !objectNamePattern.MatchString(p.name) {
		return reply{}, refusedError{
			fmt.Errorf("%w: pool %.80q: expected lower-case letters, digits and dashes", ErrRequest, p.name),
		}
	}
	q.path = pathPools + "/" + p.name + q.path
	r, err := p.c.do(ctx, q)
	if err != nil {
		return r, markRefused(fmt.Errorf("%s pool %s: %w", what, p.name, err), r.uncertain)
	}
	return r, nil
}

func askPool[T any](ctx context.Context, p Pool, what string, q call) (T, error) {
	r, err := p.do(ctx, what, q)
	if err != nil {
		var none T
		return none, err
	}
	return decode[T](r)
}

// poolField returns the value that stands for a pool in a request. The default pool is sent as an
// empty name, so that its two spellings compare equal.
func poolField(name string) string {
	if name == DefaultPool {
		return ""
	}
	return name
}
