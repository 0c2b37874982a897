package client

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// PQFilter selects validators by where they stand before the Izar fork.
type PQFilter struct {
	// State is empty for all states.
	State wire.PQState
	// Missing selects the validators that are in use, and not ready.
	Missing bool
	// Limit is the size of a page. Zero means the largest.
	Limit int
}

// PQValidatorPage returns one page of the pool's validators, with their states before the Izar
// fork. The cursor of the first page is empty, and only that page has the counts.
func (p Pool) PQValidatorPage(ctx context.Context, f PQFilter, cursor string) (wire.PQValidatorPage, error) {
	const largestPage = 10_000
	if f.Limit == 0 {
		f.Limit = largestPage
	}
	q := p.listCall("/v1/pq/validators", "state", string(f.State), "missing", strconv.FormatBool(f.Missing),
		"cursor", cursor, "limit", strconv.Itoa(f.Limit))
	q.limit = maxList
	page, err := doAs[wire.PQValidatorPage](ctx, p.c, q)
	if err != nil {
		return page, fmt.Errorf("list the states of validators: %w", err)
	}
	return page, nil
}

// RefreshPQRequests makes the leader read the requests for post-quantum keys from the chain, and
// waits for that. It can take minutes, because the leader may read a whole beacon state.
func (c *Client) RefreshPQRequests(ctx context.Context) error {
	const reading = 5 * time.Minute
	if _, err := c.do(ctx, call{method: http.MethodPost, path: "/v1/pq/refresh", work: reading}); err != nil {
		return fmt.Errorf("refresh the requests: %w", err)
	}
	return nil
}
