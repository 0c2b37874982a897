package beacon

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
	Epoch *number `json:"epoch"`
}

// checkpoints returns the justified and the finalized epoch of the head.
func (c *client) checkpoints(ctx context.Context) (justified, finalized number, err error) {
	a, err := ask[checkpointsAnswer](ctx, c, http.MethodGet, "/eth/v1/beacon/states/head/finality_checkpoints", nil)
	if err != nil {
		return 0, 0, err
	}
	if a.Data.Justified.Epoch == nil || a.Data.Finalized.Epoch == nil {
		return 0, 0, fmt.Errorf("the finality checkpoints of beacon node %s lack an epoch", c.url)
	}
	return *a.Data.Justified.Epoch, *a.Data.Finalized.Epoch, checkVerified(a.Optimistic)
}

// JustifiedEpoch returns the source epoch for attestations in the epoch that begins at firstSlot. It fails if the beacon
// node's head is before that slot, because the processing at the end of an epoch can still justify a later source.
func (e *Exits) JustifiedEpoch(ctx context.Context, firstSlot uint64) (uint64, error) {
	return askSynced(ctx, e.nodes, func(c *client, head uint64) (uint64, error) {
		if head < firstSlot {
			return 0, fmt.Errorf("%w: its head is slot %d, before the present epoch", errSyncing, head)
		}
		justified, _, err := c.checkpoints(ctx)
		return uint64(justified), err
	})
}
