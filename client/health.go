package client

import (
	"context"
	"fmt"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

// HealthFilter selects pools, pods or a key. The zero value selects all pools and pods that the
// caller can see. Pod needs Namespace. Key is a public key ("0x…"), and cannot be combined with the
// other fields.
type HealthFilter struct{ Pool, Namespace, Pod, Key string }

// Health returns the health of what the filter selects: pools first, then pods. Any node can
// answer, even if there is no leader.
func (c *Client) Health(ctx context.Context, f HealthFilter) ([]wire.ObjectHealth, error) {
	q := c.Pool(f.Pool).listCall("/v1/health", "namespace", f.Namespace, "pod", f.Pod, "key", f.Key)
	q.limit = maxList
	list, err := doAs[wire.HealthList](ctx, c, q)
	if err != nil {
		return nil, fmt.Errorf("health: %w", err)
	}
	return list.Objects, nil
}

// EpochGrid returns the duties of the latest epochs, in at most limit rows with the worst first. A
// limit of 0 selects the server's default. As with [Client.Health], any node can answer.
func (c *Client) EpochGrid(ctx context.Context, f HealthFilter, limit int) (wire.EpochGrid, error) {
	q := c.Pool(f.Pool).listCall("/v1/epochs", "namespace", f.Namespace, "pod", f.Pod, "key", f.Key)
	if limit != 0 {
		q.query.Set("limit", strconv.Itoa(limit))
	}
	grid, err := doAs[wire.EpochGrid](ctx, c, q)
	if err != nil {
		return grid, fmt.Errorf("grid of epochs: %w", err)
	}
	return grid, nil
}
