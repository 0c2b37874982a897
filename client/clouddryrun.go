package client

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// dryRunTime is the longest time that a server waits for Kubernetes clusters during a dry run.
const dryRunTime = 5 * time.Second

// DryRunClouds returns what the servers would refuse of changes to logical clouds. It changes nothing. Servers up to version
// 0.7.0 return a Problem of type not-found.
func (c *Client) DryRunClouds(ctx context.Context, changes wire.DryRun) (wire.DryRunResult, error) {
	q := call{method: http.MethodPost, path: "/v2/dry-run", json: changes, wait: dryRunTime, limit: maxList}
	result, err := doAs[wire.DryRunResult](ctx, c, q)
	if err != nil {
		return result, fmt.Errorf("check logical clouds: %w", err)
	}
	return result, nil
}
