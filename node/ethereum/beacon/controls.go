package beacon

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

const (
	// controlSlots is the number of slots at the start of an epoch in which to look for control validators.
	controlSlots = 4
	maxControls  = 64
)

// checkControls fails unless the beacon node reports control validators as live: those whose
// attestations of one of the epoch's first slots are in a block.
func (c *client) checkControls(ctx context.Context, epoch, slotsPerEpoch uint64) error {
	for slot := range min(controlSlots, slotsPerEpoch) {
		controls, err := c.attesters(ctx, epoch, epoch*slotsPerEpoch+slot)
		if err != nil {
			return err
		}
		if len(controls) == 0 {
			continue
		}
		active, err := c.activeIn(ctx, epoch, controls[:min(len(controls), maxControls)])
		for index, live := range active {
			if !live {
				return fmt.Errorf("beacon node %s does not know who was active in epoch %d: it says that validator %d was not, "+
					"whose attestation is in a block: repeat this when the beacon node has run for a full epoch", c.url, epoch, index)
			}
		}
		return err
	}
	return fmt.Errorf("no block has attestations of the first slots of epoch %d, by which to test the answers of beacon node %s: "+
		"repeat this after the next epoch; on a chain without other validators, confirm while the servers run without --beacon-api",
		epoch, c.url)
}

// bits is a bit list or bit vector of SSZ.
type bits []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *bits) UnmarshalText(text []byte) (err error) {
	*b, err = hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	return err
}

func (b bits) has(i uint64) bool { return i/8 < uint64(len(b)) && b[i/8]>>(i%8)&1 == 1 }

type attestation struct {
	Members    bits `json:"aggregation_bits"`
	Committees bits `json:"committee_bits"` // from Electra on
	Data       struct {
		Slot  number `json:"slot"`
		Index number `json:"index"`
	} `json:"data"`
}

type committee struct {
	Index      number   `json:"index"`
	Validators []number `json:"validators"`
}

// attesters returns the validators of one aggregate for a slot that is in the next block.
func (c *client) attesters(ctx context.Context, epoch, slot uint64) (indexes []uint64, err error) {
	var found *attestation
	_, err = readList(ctx, c, fmt.Sprintf("/eth/v2/beacon/blocks/%d/attestations", slot+1), func(a attestation) error {
		if found == nil && uint64(a.Data.Slot) == slot {
			found = &a
		}
		return nil
	})
	if errors.Is(err, errors.ErrUnsupported) || err == nil && found == nil {
		return nil, nil // also a slot without a block
	}
	if err != nil {
		return nil, err
	}
	first := uint64(found.Data.Index)
	if found.Committees != nil { // the bits of the first committee come first
		for first = 0; first < 8*uint64(len(found.Committees)) && !found.Committees.has(first); {
			first++
		}
	}
	path := fmt.Sprintf("/eth/v1/beacon/states/head/committees?epoch=%d&slot=%d&index=%d", epoch, slot, first)
	_, err = readList(ctx, c, path, func(k committee) error {
		for i, index := range k.Validators {
			if uint64(k.Index) == first && found.Members.has(uint64(i)) {
				indexes = append(indexes, uint64(index))
			}
		}
		return nil
	})
	return indexes, err
}
