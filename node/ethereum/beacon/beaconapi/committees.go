package beaconapi

import (
	"context"
	"errors"
	"fmt"
)

// MaxValidatorIndex limits the memory that is allocated for a wrong validator index in a response.
// Mainnet has used about a thirtieth of this range.
const MaxValidatorIndex = 1 << 26

// Committees says who had to attest in one epoch. It has all validators, so it stays valid when the
// cluster's keys change.
type Committees struct {
	FirstSlot uint64
	Members   map[CommitteeID][]uint32
	// positions maps a validator index to the slot in which the validator had to attest. The
	// epoch's first slot is 1. The value 0 means that the validator was not active.
	positions []uint16
	Active    int
}

// CommitteeID identifies one of the committees of a slot.
type CommitteeID struct{ Slot, Index uint64 }

type committee struct {
	Slot       Number   `json:"slot"`
	Index      Number   `json:"index"`
	Validators []Number `json:"validators"`
}

// readFromState calls read with the head state. If the beacon node refuses that, it tries the state
// at the given slot.
func readFromState[T any](slot uint64, read func(statePath string) (T, error)) (T, error) {
	result, err := read("/eth/v1/beacon/states/" + StateHead)
	if IsRefusal(err) {
		return read(fmt.Sprint("/eth/v1/beacon/states/", slot))
	}
	return result, err
}

// Committees reads the attestation committees of an epoch. An empty list is an error.
func (c *Client) Committees(ctx context.Context, epoch, perEpoch uint64) (*Committees, error) {
	return readFromState(epoch*perEpoch, func(statePath string) (*Committees, error) {
		k := &Committees{FirstSlot: epoch * perEpoch, Members: make(map[CommitteeID][]uint32)}
		_, err := ReadList(ctx, c, fmt.Sprint(statePath, "/committees?epoch=", epoch), func(one committee) error {
			if uint64(one.Slot)/perEpoch != epoch {
				return fmt.Errorf("a committee has slot %d, which is not in the epoch", one.Slot)
			}
			return k.add(one)
		})
		if err == nil && k.Active == 0 {
			err = fmt.Errorf("beacon node %s lists no committee for epoch %d", c.Origin, epoch)
		}
		return k, err
	})
}

func (k *Committees) add(one committee) error {
	members := make([]uint32, len(one.Validators))
	for i, index := range one.Validators {
		if index >= MaxValidatorIndex {
			return fmt.Errorf("validator index %d is too large", index)
		}
		members[i] = uint32(index)
		k.positions = append(k.positions, make([]uint16, max(0, int(members[i])+1-len(k.positions)))...)
		if k.positions[index] != 0 {
			return fmt.Errorf("validator %d is in two committees", index)
		}
		k.positions[index] = uint16(uint64(one.Slot) - k.FirstSlot + 1) //nolint:gosec // an epoch has few slots
	}
	k.Members[CommitteeID{uint64(one.Slot), uint64(one.Index)}] = members
	k.Active += len(members)
	return nil
}

// SlotOf returns the slot in which a validator had to attest.
func (k *Committees) SlotOf(index uint64) (slot uint64, due bool) {
	if index >= uint64(len(k.positions)) || k.positions[index] == 0 {
		return 0, false
	}
	return k.FirstSlot + uint64(k.positions[index]) - 1, true
}

var errOtherCommittees = errors.New("the bits of an attestation do not match the committees")

// AddVoters adds to voters the validators whose votes the attestation contains. The attestation has
// one aggregation bit for each member of its committees, in committee order.
func (k *Committees) AddVoters(voters *Bits, a Attestation) error {
	var indexes []uint64
	if a.Committees == nil {
		indexes = []uint64{uint64(a.Data.Index)}
	}
	for i := range 8 * uint64(len(a.Committees)) {
		if a.Committees.Has(i) {
			indexes = append(indexes, i)
		}
	}
	var members []uint32
	for _, index := range indexes {
		members = append(members, k.Members[CommitteeID{uint64(a.Data.Slot), index}]...)
	}
	if length := a.Members.listLength(); length != len(members) {
		return fmt.Errorf("%w: slot %d has %d bits for %d validators",
			errOtherCommittees, a.Data.Slot, length, len(members))
	}
	for position := range uint64(len(members)) {
		if a.Members.Has(position) {
			voters.Set(uint64(members[position]))
		}
	}
	return nil
}

// SyncCommittee returns the validator of each seat. A validator can have several seats.
func (c *Client) SyncCommittee(ctx context.Context, epoch, perEpoch uint64) ([]Number, error) {
	return readFromState(epoch*perEpoch, func(statePath string) ([]Number, error) {
		data, err := GetData[struct {
			Validators []Number `json:"validators"`
		}](ctx, c, fmt.Sprint(statePath, "/sync_committees?epoch=", epoch))
		return data.Validators, err
	})
}

// SyncPeriod returns the number of epochs for which a sync committee serves.
func (c *Client) SyncPeriod(ctx context.Context) (uint64, error) {
	spec, err := GetData[struct {
		Epochs Number `json:"EPOCHS_PER_SYNC_COMMITTEE_PERIOD"`
	}](ctx, c, "/eth/v1/config/spec")
	if err == nil && spec.Epochs == 0 {
		err = fmt.Errorf("the specification of beacon node %s lacks the period of sync committees", c.Origin)
	}
	return uint64(spec.Epochs), err
}

// ProposerDuty says which validator has to propose in a slot.
type ProposerDuty struct {
	Index Number `json:"validator_index"`
	Slot  Number `json:"slot"`
}

// Proposers reads the proposers of an epoch. It falls back to the v1 endpoint if the beacon node
// refuses v2.
func (c *Client) Proposers(ctx context.Context, epoch uint64) ([]ProposerDuty, error) {
	duties, err := GetData[[]ProposerDuty](ctx, c, fmt.Sprint("/eth/v2/validator/duties/proposer/", epoch))
	if IsRefusal(err) {
		return GetData[[]ProposerDuty](ctx, c, fmt.Sprint("/eth/v1/validator/duties/proposer/", epoch))
	}
	return duties, err
}
