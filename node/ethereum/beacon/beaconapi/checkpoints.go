package beaconapi

import (
	"context"
	"fmt"
	"net/http"
)

type checkpointsAnswer struct {
	Optimistic *bool `json:"execution_optimistic"`
	Data       struct {
		Justified checkpoint `json:"current_justified"`
		Finalized checkpoint `json:"finalized"`
	} `json:"data"`
}

type checkpoint struct {
	Epoch *Number `json:"epoch"`
}

// Checkpoints returns the justified and the finalized epoch of the head.
func (c *Client) Checkpoints(ctx context.Context) (justified, finalized Number, err error) {
	a, err := Ask[checkpointsAnswer](ctx, c, http.MethodGet, "/eth/v1/beacon/states/head/finality_checkpoints", nil)
	if err != nil {
		return 0, 0, err
	}
	if a.Data.Justified.Epoch == nil || a.Data.Finalized.Epoch == nil {
		return 0, 0, fmt.Errorf("the finality checkpoints of beacon node %s lack an epoch", c.Origin)
	}
	return *a.Data.Justified.Epoch, *a.Data.Finalized.Epoch, CheckVerified(a.Optimistic)
}
