package beaconapi

import (
	"context"
	"fmt"
	"net/http"
)

// GenesisTime returns the genesis time of the beacon node's chain in Unix seconds, whichever network that is.
func (c *Client) GenesisTime(ctx context.Context) (uint64, error) {
	genesis, err := Ask[genesisAnswer](ctx, c, http.MethodGet, "/eth/v1/beacon/genesis", nil)
	if err == nil && genesis.Data.Time == 0 {
		err = fmt.Errorf("beacon node %s names no genesis time", c.Origin)
	}
	return uint64(genesis.Data.Time), err
}

// HasBegun reports whether anything in the beacon node's sync status says that its chain has begun. A node that is stuck at slot 0
// knows the present slot from its own clock, and reports the distance to it.
func (c *Client) HasBegun(ctx context.Context) (bool, error) {
	status, err := GetData[struct {
		HeadSlot  *Number `json:"head_slot"`
		Distance  *Number `json:"sync_distance"`
		IsSyncing bool    `json:"is_syncing"`
	}](ctx, c, "/eth/v1/node/syncing")
	if err != nil {
		return false, err
	}
	isZero := func(n *Number) bool { return n != nil && *n == 0 }
	return status.IsSyncing || !isZero(status.HeadSlot) || !isZero(status.Distance), nil
}
