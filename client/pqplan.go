package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	pathPQPlans = "/v1/pq/plans"
	// maxPlanAnswer is enough for a million validators.
	maxPlanAnswer = 256 << 20
)

// PlanPQ returns a plan that gets the selected validators through the Izar fork, with its cost and
// the validators that cannot take part. The cluster does not store it.
func (c *Client) PlanPQ(ctx context.Context, request wire.PQPlanRequest) (wire.PQPlanResult, error) {
	result, err := doAs[wire.PQPlanResult](ctx, c, call{
		method: http.MethodPost, path: pathPQPlans, json: request,
		wait: wire.PQPlanTime, work: wire.PQPlanTime, limit: maxPlanAnswer,
	})
	if err == nil && result.Plan.ChainID < 1 {
		err = fmt.Errorf("%w: the plan has no chain ID", ErrAnswer)
	}
	return result, err
}
