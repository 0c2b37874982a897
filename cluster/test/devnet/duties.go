package devnet

import (
	"context"
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common/hexutil"
)

// Kind is a kind of duty that leaves a trace on the chain.
type Kind string

// Aggregations are not listed. They leave no trace of a single validator, because any member of a
// committee can aggregate in its place.
const (
	Attestation Kind = "attestations"
	Block       Kind = "blocks"
	SyncMessage Kind = "sync messages"
	// Payload is due for each block from Gloas on.
	Payload Kind = "payloads"
)

// Duty is what a validator had to sign in a slot.
type Duty struct {
	Kind            Kind
	Slot, Validator uint64
	Done            bool // the canonical chain has it
}

// Duties returns all duties of an epoch, which are known once the next epoch has ended.
func (d *Devnet) Duties(ctx context.Context, epoch uint64) ([]Duty, error) {
	if err := d.AwaitSlot(ctx, d.FirstSlot(epoch+2)+1); err != nil {
		return nil, err
	}
	attestations, err := d.attestations(ctx, epoch)
	if err != nil {
		return nil, err
	}
	others, err := d.blocksAndSyncMessages(ctx, epoch)
	return append(attestations, others...), err
}

// attestations counts an attestation as done if its source or target vote was rewarded. During an
// inactivity leak no vote is rewarded, so no attestation counts as done.
func (d *Devnet) attestations(ctx context.Context, epoch uint64) (list []Duty, err error) {
	rewards, err := Ask[struct {
		Total []struct {
			Index          Number `json:"validator_index"`
			Source, Target int64  `json:",string"`
		} `json:"total_rewards"`
	}](ctx, d, fmt.Sprint("/eth/v1/beacon/rewards/attestations/", epoch), "[]")
	if err != nil {
		return nil, err
	}
	done := map[Number]bool{}
	for _, r := range rewards.Total {
		done[r.Index] = r.Source > 0 || r.Target > 0
	}
	committees, err := Ask[[]struct {
		Slot       Number
		Validators []Number
	}](ctx, d, fmt.Sprintf("/eth/v1/beacon/states/%d/committees?epoch=%d", d.FirstSlot(epoch), epoch), "")
	for _, c := range committees {
		for _, index := range c.Validators {
			list = append(list, Duty{Attestation, uint64(c.Slot), uint64(index), done[index]})
		}
	}
	return list, err
}

// blocksAndSyncMessages counts one sync message for each seat of the sync committee, in the slot
// before the block that includes the message. If that block is missing, the sync messages do not
// count as duties. From Gloas on, it also counts the payload of each block.
func (d *Devnet) blocksAndSyncMessages(ctx context.Context, epoch uint64) (list []Duty, err error) {
	proposers, err := d.Proposers(ctx, epoch)
	if err != nil {
		return nil, err
	}
	path := fmt.Sprintf("/eth/v1/beacon/states/%d/sync_committees", d.FirstSlot(epoch))
	committee, err := Ask[struct{ Validators []Number }](ctx, d, path, "")
	if err != nil {
		return nil, err
	}
	for slot := max(1, d.FirstSlot(epoch)); slot < d.FirstSlot(epoch+1); slot++ {
		block, err := d.block(ctx, slot)
		if err != nil && !errors.Is(err, errNotFound) {
			return nil, err
		}
		list = append(list, Duty{Block, slot, proposers[slot], err == nil})
		if err != nil {
			continue
		}
		if block.Bid != nil {
			landed, err := d.payloadLanded(ctx, slot, block.Bid.Message.BlockHash)
			if err != nil {
				return nil, err
			}
			list = append(list, Duty{Payload, slot, proposers[slot], landed})
		}
		bits := block.Sync.Bits
		if 8*len(bits) != len(committee.Validators) {
			return nil, fmt.Errorf("block %d has %d sync bits for %d seats",
				slot, 8*len(bits), len(committee.Validators))
		}
		for seat, index := range committee.Validators {
			list = append(list, Duty{SyncMessage, slot - 1, uint64(index), bits[seat/8]>>(seat%8)&1 == 1})
		}
	}
	return list, nil
}

type blockBody struct {
	Sync struct {
		Bits hexutil.Bytes `json:"sync_committee_bits"`
	} `json:"sync_aggregate"`
	// Bid is nil before Gloas.
	Bid *struct {
		Message struct {
			BlockHash       string `json:"block_hash"`
			ParentBlockHash string `json:"parent_block_hash"`
		}
	} `json:"signed_execution_payload_bid"`
}

func (d *Devnet) block(ctx context.Context, slot uint64) (blockBody, error) {
	block, err := Ask[struct{ Message struct{ Body blockBody } }](ctx, d,
		fmt.Sprint("/eth/v2/beacon/blocks/", slot), "")
	return block.Message.Body, err
}

// payloadLanded reports whether the next block builds on the payload of a slot. It is not enough
// that the beacon node has the envelope, which may have come too late.
func (d *Devnet) payloadLanded(ctx context.Context, slot uint64, hash string) (bool, error) {
	for next := slot + 1; next < d.FirstSlot(d.EpochOf(slot)+2); next++ {
		block, err := d.block(ctx, next)
		if !errors.Is(err, errNotFound) {
			return block.Bid != nil && block.Bid.Message.ParentBlockHash == hash, err
		}
	}
	return false, nil
}
