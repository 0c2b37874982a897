package beaconapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Clock converts times to the slots of a beacon node's chain.
type Clock struct {
	Genesis  time.Time
	Slot     time.Duration
	PerEpoch uint64
}

// Clock reads the chain's genesis time and the lengths of its slots and epochs.
func (c *Client) Clock(ctx context.Context) (Clock, error) {
	genesis, err := GetData[struct {
		Time Number `json:"genesis_time"`
	}](ctx, c, "/eth/v1/beacon/genesis")
	if err != nil {
		return Clock{}, err
	}
	spec, err := GetData[struct {
		Milliseconds Number `json:"SLOT_DURATION_MS"`
		Seconds      Number `json:"SECONDS_PER_SLOT"`
		PerEpoch     Number `json:"SLOTS_PER_EPOCH"`
	}](ctx, c, "/eth/v1/config/spec")
	if err != nil {
		return Clock{}, err
	}
	//nolint:gosec // checked below
	slot := time.Duration(cmp.Or(1000*spec.Seconds, spec.Milliseconds)) * time.Millisecond
	if slot <= 0 || spec.PerEpoch == 0 {
		return Clock{}, fmt.Errorf("the specification of beacon node %s lacks the length of slots or epochs", c.Origin)
	}
	return Clock{time.Unix(int64(genesis.Time), 0), slot, uint64(spec.PerEpoch)}, nil //nolint:gosec // seconds fit
}

// SlotAt returns the slot that contains t, or 0 before genesis.
func (k Clock) SlotAt(t time.Time) uint64 {
	return uint64(max(0, t.Sub(k.Genesis)/k.Slot))
}

// EpochAt returns the epoch that contains t, or 0 before genesis.
func (k Clock) EpochAt(t time.Time) uint64 { return k.SlotAt(t) / k.PerEpoch }

// TimeOf returns when a slot begins.
func (k Clock) TimeOf(slot uint64) time.Time {
	return k.Genesis.Add(time.Duration(slot) * k.Slot) //nolint:gosec // near the present
}

// StartOf returns when an epoch begins.
func (k Clock) StartOf(epoch uint64) time.Time { return k.TimeOf(epoch * k.PerEpoch) }

// Epoch returns the length of an epoch.
func (k Clock) Epoch() time.Duration { return k.StartOf(1).Sub(k.Genesis) }

// Genesis identifies the beginning of a chain.
type Genesis struct {
	// Time is in Unix seconds.
	Time           uint64
	ValidatorsRoot [32]byte
}

// Genesis returns the genesis of the beacon node's chain, whatever its time. The error wraps
// [ErrForeign] if its fork version or its validators root differs from the expected network's.
func (c *Client) Genesis(ctx context.Context) (Genesis, error) {
	a, err := Ask[genesisAnswer](ctx, c, http.MethodGet, "/eth/v1/beacon/genesis", nil)
	if err != nil {
		return Genesis{}, err
	}
	if err := sameGenesis(c.Config.Network, a); err != nil {
		return Genesis{}, err
	}
	root, err := hex.DecodeString(strings.TrimPrefix(a.Data.ValidatorsRoot, "0x"))
	if err != nil || len(root) != len(Genesis{}.ValidatorsRoot) || a.Data.Time == 0 {
		return Genesis{}, fmt.Errorf("beacon node %s names no genesis time or no validators root", c.Origin)
	}
	return Genesis{Time: uint64(a.Data.Time), ValidatorsRoot: [32]byte(root)}, nil
}

// HasBegun reports whether anything in the beacon node's sync status says that its chain has begun.
// A node that is stuck at slot 0 knows the present slot from its own clock, and reports the
// distance to it.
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
	if !isZero(status.HeadSlot) || !isZero(status.Distance) {
		return true, nil
	}
	// Lighthouse reports that it is syncing whenever it has no peer, even before genesis.
	return status.IsSyncing && !c.hasGenesisAhead(ctx), nil
}

// hasGenesisAhead reports whether the beacon node reports a genesis time in the future.
func (c *Client) hasGenesisAhead(ctx context.Context) bool {
	a, err := Ask[genesisAnswer](ctx, c, http.MethodGet, "/eth/v1/beacon/genesis", nil)
	return err == nil && time.Now().Unix() < int64(a.Data.Time) //nolint:gosec // seconds fit
}
