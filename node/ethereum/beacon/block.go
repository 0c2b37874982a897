package beacon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
)

// header identifies a block.
type header struct {
	root bytes32
	slot uint64
}

// header returns the canonical block with the given ID, which is "head" or a slot. For "head", it fails if the block is
// optimistic. For a slot, it ignores the optimistic flag: a verified head implies verified ancestors, and Prysm sets the flag
// for a while on blocks that were just finalized.
func (c *client) header(ctx context.Context, id string) (h header, exists bool, err error) {
	answer, err := ask[struct {
		Optimistic *bool `json:"execution_optimistic"`
		Data       struct {
			Root      bytes32 `json:"root"`
			Canonical bool    `json:"canonical"`
			Header    struct {
				Message struct {
					Slot number `json:"slot"`
				} `json:"message"`
			} `json:"header"`
		} `json:"data"`
	}](ctx, c, http.MethodGet, "/eth/v1/beacon/headers/"+id, nil)
	if hasStatus(err, http.StatusNotFound) {
		return h, false, nil
	}
	if err != nil {
		return h, false, err
	}
	if id == stateHead {
		err = checkVerified(answer.Optimistic)
	}
	return header{answer.Data.Root, uint64(answer.Data.Header.Message.Slot)}, answer.Data.Canonical, err
}

// headerAt returns the canonical block of a slot.
func (c *client) headerAt(ctx context.Context, slot uint64) (h header, exists bool, err error) {
	h, exists, err = c.header(ctx, strconv.FormatUint(slot, 10))
	return h, exists && h.slot == slot, err
}

// block has what a beacon block says about the work of validators.
type block struct {
	header

	parent       bytes32
	proposer     uint64
	attestations []attestation
	// syncBits has one bit for each seat of the sync committee.
	syncBits bits
	slashed  []uint64
	// A block has a payload before Gloas, and a bid from then on.
	payload *payload
	bid     *bid
}

// bid commits a block to a payload, which is published after the block or never.
type bid struct {
	payload

	ParentHash bytes32 `json:"parent_block_hash"`
	Builder    number  `json:"builder_index"`
	// Gwei is what the protocol pays from the builder's balance. For a withheld payload, see [window.mayBeUnpaid].
	Gwei number `json:"value"`
}

// selfBuilt is BUILDER_INDEX_SELF_BUILD of the consensus specifications.
const selfBuilt number = math.MaxUint64

type payload struct {
	FeeRecipient address `json:"fee_recipient"`
	BlockHash    bytes32 `json:"block_hash"`
}

type attestation struct {
	Members bits `json:"aggregation_bits"`
	// Committees is set from Electra on. Before that, Data.Index names the only committee.
	Committees bits `json:"committee_bits"`
	Data       struct {
		Slot  number  `json:"slot"`
		Index number  `json:"index"`
		Head  bytes32 `json:"beacon_block_root"`
	} `json:"data"`
}

// blockMessage is a block or a blinded block as the Beacon API encodes it.
type blockMessage struct {
	Slot     number  `json:"slot"`
	Proposer number  `json:"proposer_index"`
	Parent   bytes32 `json:"parent_root"`
	Body     struct {
		Attestations []attestation `json:"attestations"`
		Sync         struct {
			Bits bits `json:"sync_committee_bits"`
		} `json:"sync_aggregate"`
		ProposerSlashings []proposerSlashing `json:"proposer_slashings"`
		AttesterSlashings []attesterSlashing `json:"attester_slashings"`
		Payload           *payload           `json:"execution_payload"`
		PayloadHeader     *payload           `json:"execution_payload_header"`
		Bid               struct {
			Message *bid `json:"message"`
		} `json:"signed_execution_payload_bid"`
	} `json:"body"`
}

type proposerSlashing struct {
	Header struct {
		Message struct {
			Proposer number `json:"proposer_index"`
		} `json:"message"`
	} `json:"signed_header_1"`
}

type attesterSlashing struct {
	First  indexedAttestation `json:"attestation_1"`
	Second indexedAttestation `json:"attestation_2"`
}

type indexedAttestation struct {
	// Validators is sorted.
	Validators []number `json:"attesting_indices"`
}

// block returns the block with this root, which must be the verified head or one of its ancestors. It prefers the blinded form,
// which leaves out the transactions.
func (c *client) block(ctx context.Context, root bytes32) (b *block, exists bool, err error) {
	if !c.lacksBlindedBlocks.Load() {
		b, err = c.blockFrom(ctx, "/eth/v1/beacon/blinded_blocks/", root)
		if !isRefusal(err) {
			return b, err == nil, err
		}
	}
	unsupported := errors.Is(err, errors.ErrUnsupported)
	b, err = c.blockFrom(ctx, "/eth/v2/beacon/blocks/", root)
	if hasStatus(err, http.StatusNotFound) {
		return nil, false, nil
	}
	if err == nil && unsupported {
		c.lacksBlindedBlocks.Store(true)
	}
	return b, err == nil, err
}

func (c *client) blockFrom(ctx context.Context, path string, root bytes32) (*block, error) {
	var answer struct {
		Data struct {
			Message blockMessage `json:"message"`
		} `json:"data"`
	}
	if err := c.read(ctx, path+root.String(), maxBlock, func(in *json.Decoder) error { return in.Decode(&answer) }); err != nil {
		return nil, err
	}
	m := answer.Data.Message
	// Reject a response without the list. Treating it as an empty list would count as evidence that no validator has voted.
	if m.Body.Attestations == nil {
		return nil, fmt.Errorf("block %s from beacon node %s has no list of attestations", root.String(), c.url)
	}
	b := &block{
		header: header{root, uint64(m.Slot)}, parent: m.Parent, proposer: uint64(m.Proposer),
		attestations: m.Body.Attestations, syncBits: m.Body.Sync.Bits, slashed: m.slashed(), payload: m.Body.Payload, bid: m.Body.Bid.Message,
	}
	if b.payload == nil {
		b.payload = m.Body.PayloadHeader
	}
	return b, nil
}

// slashed returns the validators that the block slashes.
func (m *blockMessage) slashed() (indexes []uint64) {
	for _, s := range m.Body.ProposerSlashings {
		indexes = append(indexes, uint64(s.Header.Message.Proposer))
	}
	for _, s := range m.Body.AttesterSlashings {
		for _, index := range s.First.Validators {
			if _, inBoth := slices.BinarySearch(s.Second.Validators, index); inBoth {
				indexes = append(indexes, uint64(index))
			}
		}
	}
	return indexes
}
