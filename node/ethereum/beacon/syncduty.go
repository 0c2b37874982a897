package beacon

import (
	"cmp"
	"context"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the values of the mainnet preset, which has the longest period. They apply if the
// beacon node does not state its own.
const (
	defaultSyncPeriod    = 256
	defaultSlotsPerEpoch = 32
)

// SyncDutyEnd returns the first epoch in which no sync committee can have a validator with this
// exit epoch. A committee is chosen from the active validators at the start of the period before
// its own.
func (r Rules) SyncDutyEnd(exitEpoch uint64) uint64 {
	period := cmp.Or(r.SyncPeriod, defaultSyncPeriod)
	lastActive := max(exitEpoch, 1) - 1
	return (lastActive/period + 2) * period
}

// syncDuties says which exited validators a sync committee still needs. It serves one scan with one
// beacon node.
type syncDuties struct {
	rules     Rules
	perEpoch  uint64
	finalized uint64
	// committees has the members by the first epoch that was asked for. It has nil if the beacon
	// node could not tell.
	committees map[uint64][]beaconapi.Number
}

// withoutSyncDuty removes the keys whose validator has exited, but still serves in a sync
// committee. Their validators are from the finalized state, so no later committee can choose them.
// The key of a slashed validator is never held back, because it probably runs elsewhere too. After
// an error, only such keys are returned.
func (c *Controller) withoutSyncDuty(
	ctx context.Context, keys []*fsmpb.Key, of map[validator.PublicKey]beaconapi.Validator,
) (free []*fsmpb.Key, err error) {
	for _, k := range keys {
		v := of[validator.PublicKey(k.GetPubkey())]
		if retireReason(v) == fsm.RetiredSlashed {
			free = append(free, k)
			continue
		}
		if c.syncDuties == nil && err == nil {
			c.syncDuties, err = readSyncDuties(ctx, c.client)
		}
		if err == nil && !c.hasSyncDuty(ctx, v) {
			free = append(free, k)
		}
	}
	return free, err
}

func readSyncDuties(ctx context.Context, node *beaconapi.Client) (*syncDuties, error) {
	_, finalized, err := node.Checkpoints(ctx)
	if err != nil {
		return nil, err
	}
	// Without the specification the defaults apply, which can only keep a key for longer.
	spec, _ := readSpec(ctx, node)
	return &syncDuties{
		rules:      Rules{SyncPeriod: cmp.Or(uint64(spec.Data.SyncPeriod), defaultSyncPeriod)},
		finalized:  uint64(finalized),
		perEpoch:   cmp.Or(uint64(spec.Data.SlotsPerEpoch), defaultSlotsPerEpoch),
		committees: make(map[uint64][]beaconapi.Number),
	}, nil
}

// hasSyncDuty checks the committees from the finalized epoch to the end of the last one that can
// have the validator. These are at most two. A committee that cannot be read counts as having it.
func (c *Controller) hasSyncDuty(ctx context.Context, v beaconapi.Validator) bool {
	d := c.syncDuties
	period := d.rules.SyncPeriod
	end := d.rules.SyncDutyEnd(min(uint64(*v.Validator.ExitEpoch), d.finalized+1))
	for epoch := d.finalized; epoch < end; epoch = (epoch/period + 1) * period {
		members, asked := d.committees[epoch]
		if !asked {
			var err error
			members, err = c.client.SyncCommittee(ctx, epoch, d.perEpoch)
			if err != nil {
				c.logInvalid("sync committee unknown: keys of exited validators are kept until it ends", err)
				members = nil
			}
			d.committees[epoch] = members
		}
		if len(members) == 0 || slices.Contains(members, *v.Index) {
			return true
		}
	}
	return false
}
