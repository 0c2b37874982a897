package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// TypeCacheMissing is the type of the [Problem] about a cache that the cluster lacks.
const TypeCacheMissing = "cache-missing"

const (
	pathPQCaches = "/v1/pq/caches"
	// cacheWait is how long the leader may take to sync a cache, or to ask the other members. It
	// also covers the part of an upload that buffers still hold on a slow link.
	cacheWait = time.Minute
)

func cachePath(publicKey leanxmss.PublicKey, tree leanxmss.Tree) string {
	return pathPQCaches + "/" + publicKey.String() + "/" + string(wire.PQTreeOf(tree))
}

// PutPQCache uploads a cache of a validator's post-quantum key. Repeating it is safe. Until the
// key's trees are stored, only the present leader has the cache.
func (c *Client) PutPQCache(ctx context.Context, key leanxmss.Key, tree leanxmss.Tree, content []byte) error {
	q := call{
		method: http.MethodPut, path: cachePath(key.PublicKey, tree), contentType: wire.PQCacheType, wait: cacheWait,
		stream: &stream{openBody: func() (io.ReadCloser, int64, error) {
			return io.NopCloser(bytes.NewReader(content)), int64(len(content)), nil
		}},
	}
	if tree == leanxmss.VRF {
		q.query = url.Values{"vrfRoot": {key.VRFRoot.String()}}
	}
	if _, err := c.do(ctx, q); err != nil {
		return fmt.Errorf("upload the %s cache of key %s: %w", tree, key.PublicKey, err)
	}
	return nil
}

// PQCache downloads a cache. The server has compared it with its hash. If no member has it, the
// error is a Problem of type [TypeCacheMissing].
func (c *Client) PQCache(ctx context.Context, publicKey leanxmss.PublicKey, tree leanxmss.Tree) ([]byte, error) {
	return c.pqCache(ctx, publicKey, tree, call{path: cachePath(publicKey, tree)})
}

// StalePQCache is [Client.PQCache] from any member, even if there is no leader.
func (c *Client) StalePQCache(ctx context.Context, publicKey leanxmss.PublicKey, tree leanxmss.Tree) ([]byte, error) {
	return c.pqCache(ctx, publicKey, tree, call{path: cachePath(publicKey, tree), query: staleQuery()})
}

// PQCacheOfPod is [Client.PQCache] for a caller that may request this pod's keys. Like that request,
// it waits for the cluster until the context ends.
func (c *Client) PQCacheOfPod(
	ctx context.Context, namespace, pod string, publicKey leanxmss.PublicKey, tree leanxmss.Tree,
) ([]byte, error) {
	if err := CheckPod(namespace, pod); err != nil {
		return nil, err
	}
	name := path.Join(pathAllocations, namespace, pod, "caches", publicKey.String(), string(wire.PQTreeOf(tree)))
	return c.pqCache(ctx, publicKey, tree, call{path: name, retryForever: true})
}

func staleQuery() url.Values { return url.Values{"consistency": {string(wire.ConsistencyStale)}} }

func (c *Client) pqCache(
	ctx context.Context, publicKey leanxmss.PublicKey, tree leanxmss.Tree, q call,
) (content []byte, err error) {
	read := func(header http.Header, body io.Reader) (err error) {
		if got := header.Get("Content-Type"); got != wire.PQCacheType {
			return fmt.Errorf("%w: expected a cache, got %q", ErrAnswer, got)
		}
		content, err = io.ReadAll(io.LimitReader(body, maxAnswer+1))
		if len(content) > maxAnswer {
			return fmt.Errorf("%w: a cache of more than %d bytes", ErrAnswer, maxAnswer)
		}
		return err
	}
	q.method, q.accept, q.stream = http.MethodGet, wire.PQCacheType, &stream{readAnswer: read}
	_, err = c.do(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("download the %s cache of key %s: %w", tree, publicKey, err)
	}
	return content, nil
}

// PQCaches lists the caches of the caller's post-quantum keys. If stale is true, any member may
// answer.
func (c *Client) PQCaches(ctx context.Context, stale bool) ([]wire.PQCache, error) {
	q := call{method: http.MethodGet, path: pathPQCaches, limit: maxList}
	if stale {
		q.query = staleQuery()
	}
	list, err := doAs[wire.PQCacheList](ctx, c, q)
	if err != nil {
		return nil, fmt.Errorf("list caches: %w", err)
	}
	return list.Caches, nil
}

// MissingPQCaches returns the caches that are not on a majority of the voters, among those of the
// validators with these BLS public keys, or of all. A cache without copies must be uploaded again.
// The members copy the others themselves.
func (c *Client) MissingPQCaches(ctx context.Context, pubkeys []string) (missing []wire.PQCache, err error) {
	batches := slices.Collect(slices.Chunk(pubkeys, wire.MaxBatchKeys))
	if len(pubkeys) == 0 {
		batches = [][]string{nil}
	}
	for _, batch := range batches {
		list, err := doAs[wire.PQCacheList](ctx, c, call{
			method: http.MethodPost, path: "/v1/pq/missing-caches", json: wire.PQCacheSelection{Pubkeys: batch},
			limit: maxList, wait: cacheWait,
		})
		if err != nil {
			return nil, fmt.Errorf("find missing caches: %w", err)
		}
		missing = append(missing, list.Caches...)
	}
	return missing, nil
}

// CheckPQRoom fails if this many more bytes of caches would fill the disk of a member.
func (c *Client) CheckPQRoom(ctx context.Context, length int64) error {
	query := url.Values{"bytes": {strconv.FormatInt(length, 10)}}
	if _, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/pq/room", query: query}); err != nil {
		return fmt.Errorf("check the room for caches: %w", err)
	}
	return nil
}
