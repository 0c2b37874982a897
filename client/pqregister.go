package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// pqChainWork is how long the leader may need to read the earlier requests from the chain.
const pqChainWork = 10 * time.Minute

// IssuePQRequests makes the post-quantum requests that 1 to [wire.MaxBatchKeys] entries of a plan
// still need. A target and its sources belong in one call. Repeating it sends nothing twice. A dry
// run changes nothing, and returns no calldata.
func (c *Client) IssuePQRequests(ctx context.Context, body wire.PQRegistration, dryRun bool) (wire.PQRequests, error) {
	request := call{
		method: http.MethodPost, path: "/v1/pq/requests", json: body, wait: 5 * beaconWait, work: pqChainWork,
	}
	if dryRun {
		request.query = url.Values{"dryRun": {"true"}}
	}
	answer, err := doAs[wire.PQRequests](ctx, c, request)
	if err == nil && len(answer.Requests) != len(body.Plan.Entries) {
		err = fmt.Errorf("%w: expected a result for each of %d validators", ErrAnswer, len(body.Plan.Entries))
	}
	return answer, err
}
