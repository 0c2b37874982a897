package beacon

import (
	"context"
	"errors"
	"fmt"
)

// maxValidatorIndex limits the memory that is allocated for a wrong validator index in a response. Mainnet has used about a
// thirtieth of this range.
const maxValidatorIndex = 1 << 26

// committees says who had to attest in one epoch. It has all validators, so it stays valid when the cluster's keys change.
type committees struct {
	firstSlot uint64
	members   map[committeeID][]uint32
	// positions maps a validator index to the slot in which the validator had to attest. The epoch's first slot is 1. The value
	// 0 means that the validator was not active.
	positions []uint16
	active    int
}

type committeeID struct{ slot, index uint64 }

type committee struct {
	Slot       number   `json:"slot"`
	Index      number   `json:"index"`
	Validators []number `json:"validators"`
}

// fromState calls read with the head state. If the beacon node refuses that, it tries the state at the given slot.
func fromState[T any](slot uint64, read func(statePath string) (T, error)) (T, error) {
	result, err := read("/eth/v1/beacon/states/" + stateHead)
	if isRefusal(err) {
		return read(fmt.Sprint("/eth/v1/beacon/states/", slot))
	}
	return result, err
}

func (c *client) committees(ctx context.Context, epoch, perEpoch uint64) (*committees, error) {
	return fromState(epoch*perEpoch, func(statePath string) (*committees, error) {
		k := &committees{firstSlot: epoch * perEpoch, members: make(map[committeeID][]uint32)}
		_, err := readList(ctx, c, fmt.Sprint(statePath, "/committees?epoch=", epoch), func(one committee) error {
			if uint64(one.Slot)/perEpoch != epoch {
				return fmt.Errorf("a committee has slot %d, which is not in the epoch", one.Slot)
			}
			return k.add(one)
		})
		if err == nil && k.active == 0 {
			err = fmt.Errorf("beacon node %s lists no committee for epoch %d", c.url, epoch)
		}
		return k, err
	})
}

func (k *committees) add(one committee) error {
	members := make([]uint32, len(one.Validators))
	for i, index := range one.Validators {
		if index >= maxValidatorIndex {
			return fmt.Errorf("validator index %d is too large", index)
		}
		members[i] = uint32(index)
		k.positions = append(k.positions, make([]uint16, max(0, int(members[i])+1-len(k.positions)))...)
		if k.positions[index] != 0 {
			return fmt.Errorf("validator %d is in two committees", index)
		}
		k.positions[index] = uint16(uint64(one.Slot) - k.firstSlot + 1) //nolint:gosec // an epoch has few slots
	}
	k.members[committeeID{uint64(one.Slot), uint64(one.Index)}] = members
	k.active += len(members)
	return nil
}

// slotOf returns the slot in which a validator had to attest.
func (k *committees) slotOf(index uint64) (slot uint64, due bool) {
	if index >= uint64(len(k.positions)) || k.positions[index] == 0 {
		return 0, false
	}
	return k.firstSlot + uint64(k.positions[index]) - 1, true
}

var errOtherCommittees = errors.New("the bits of an attestation do not fit the committees")

// addVoters adds to voters the validators whose votes the attestation contains. The attestation has one aggregation bit for each
// member of its committees, in committee order.
func (k *committees) addVoters(voters *bits, a attestation) error {
	var indexes []uint64
	if a.Committees == nil {
		indexes = []uint64{uint64(a.Data.Index)}
	}
	for i := range 8 * uint64(len(a.Committees)) {
		if a.Committees.has(i) {
			indexes = append(indexes, i)
		}
	}
	var members []uint32
	for _, index := range indexes {
		members = append(members, k.members[committeeID{uint64(a.Data.Slot), index}]...)
	}
	if length := a.Members.listLength(); length != len(members) {
		return fmt.Errorf("%w: slot %d has %d bits for %d validators", errOtherCommittees, a.Data.Slot, length, len(members))
	}
	for position := range uint64(len(members)) {
		if a.Members.has(position) {
			voters.set(uint64(members[position]))
		}
	}
	return nil
}

// syncCommittee returns the validator of each seat. A validator can have several seats.
func (c *client) syncCommittee(ctx context.Context, epoch, perEpoch uint64) ([]number, error) {
	return fromState(epoch*perEpoch, func(statePath string) ([]number, error) {
		data, err := getData[struct {
			Validators []number `json:"validators"`
		}](ctx, c, fmt.Sprint(statePath, "/sync_committees?epoch=", epoch))
		return data.Validators, err
	})
}

// syncPeriod returns the number of epochs for which a sync committee serves.
func (c *client) syncPeriod(ctx context.Context) (uint64, error) {
	spec, err := getData[struct {
		Epochs number `json:"EPOCHS_PER_SYNC_COMMITTEE_PERIOD"`
	}](ctx, c, "/eth/v1/config/spec")
	if err == nil && spec.Epochs == 0 {
		err = fmt.Errorf("the specification of beacon node %s lacks the period of sync committees", c.url)
	}
	return uint64(spec.Epochs), err
}

type proposerDuty struct {
	Index number `json:"validator_index"`
	Slot  number `json:"slot"`
}

func (c *client) proposers(ctx context.Context, epoch uint64) ([]proposerDuty, error) {
	duties, err := getData[[]proposerDuty](ctx, c, fmt.Sprint("/eth/v2/validator/duties/proposer/", epoch))
	if isRefusal(err) {
		return getData[[]proposerDuty](ctx, c, fmt.Sprint("/eth/v1/validator/duties/proposer/", epoch))
	}
	return duties, err
}
