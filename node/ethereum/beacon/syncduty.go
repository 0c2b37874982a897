package beacon

import (
	"cmp"
	"context"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the values of the mainnet preset, which has the longest period. They apply if the
// beacon node does not state its own.
const (
	defaultSyncPeriod    = 256
	defaultSlotsPerEpoch = 32
)

// SyncDutyEnd returns the first epoch in which a validator with this exit epoch can no longer be in
// a sync committee. A committee is chosen one period ahead, from the validators that are active at
// the start of that earlier period.
func (r Rules) SyncDutyEnd(exitEpoch uint64) uint64 {
	period := cmp.Or(r.SyncPeriod, defaultSyncPeriod)
	lastActive := max(exitEpoch, 1) - 1
	return (lastActive/period + 2) * period
}

// syncDuties says which exited validators a sync committee still needs. It is valid for one scan
// with one beacon node.
type syncDuties struct {
	rules     Rules
	perEpoch  uint64
	finalized uint64
	// committees caches the members of each committee, keyed by the epoch for which it was
	// requested. An entry is nil if the request failed.
	committees map[uint64][]beaconapi.Number
}

// withoutSyncDuty removes the keys whose validator has exited, but still serves in a sync
// committee. The exits were read from the finalized state, so no later committee can include these
// validators. The key of a slashed validator is never removed, because it probably runs elsewhere
// too. After an error, only the keys of slashed validators are returned.
func (c *Controller) withoutSyncDuty(
	ctx context.Context, keys []*fsmpb.Key, byKey map[validator.PublicKey]beaconapi.Validator,
) (retirable []*fsmpb.Key, err error) {
	for _, k := range keys {
		v := byKey[validator.PublicKey(k.GetPubkey())]
		if retireReason(v) == fsm.RetiredSlashed || v.Izar != nil { // Izar ends sync committees.
			retirable = append(retirable, k)
			continue
		}
		if c.syncDuties == nil && err == nil {
			c.syncDuties, err = readSyncDuties(ctx, c.client)
		}
		if err == nil && !c.hasSyncDuty(ctx, v) {
			retirable = append(retirable, k)
		}
	}
	return retirable, err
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

// hasSyncDuty checks every committee that can include the validator, from the finalized epoch on.
// There are at most two. If a committee cannot be read, the validator is assumed to be in it.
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
				c.logInvalid(
					"cannot read sync committee: keys of exited validators are kept until the sync committee "+
						"period ends", err)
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
