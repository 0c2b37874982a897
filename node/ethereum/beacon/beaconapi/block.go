package beaconapi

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

// Header identifies a block.
type Header struct {
	Root, Parent Bytes32
	Slot         uint64
}

// Header returns the canonical block with the given ID, which is "head" or a slot. For "head", it
// fails if the block is optimistic. For a slot, it ignores the optimistic flag: a verified head
// implies verified ancestors, and Prysm sets the flag for a while on blocks that were just
// finalized.
func (c *Client) Header(ctx context.Context, id string) (h Header, exists bool, err error) {
	answer, err := Ask[struct {
		Optimistic *bool `json:"execution_optimistic"`
		Data       struct {
			Root      Bytes32 `json:"root"`
			Canonical bool    `json:"canonical"`
			Header    struct {
				Message struct {
					Slot   Number  `json:"slot"`
					Parent Bytes32 `json:"parent_root"`
				} `json:"message"`
			} `json:"header"`
		} `json:"data"`
	}](ctx, c, http.MethodGet, "/eth/v1/beacon/headers/"+id, nil)
	if HasStatus(err, http.StatusNotFound) {
		return h, false, nil
	}
	if err != nil {
		return h, false, err
	}
	if id == StateHead {
		err = CheckVerified(answer.Optimistic)
	}
	m := answer.Data.Header.Message
	return Header{answer.Data.Root, m.Parent, uint64(m.Slot)}, answer.Data.Canonical, err
}

// HeaderAt returns the canonical block of a slot.
func (c *Client) HeaderAt(ctx context.Context, slot uint64) (h Header, exists bool, err error) {
	h, exists, err = c.Header(ctx, strconv.FormatUint(slot, 10))
	return h, exists && h.Slot == slot, err
}

// Block has what a beacon block says about the work of validators.
type Block struct {
	Header

	Proposer     uint64
	Attestations []Attestation
	// SyncBits has one bit for each seat of the sync committee.
	SyncBits Bits
	Slashed  []uint64
	// A block has a payload before Gloas, and a bid from then on.
	Payload *Payload
	Bid     *Bid
}

// Bid commits a block to a payload, which is published after the block or never.
type Bid struct {
	Payload

	ParentHash Bytes32 `json:"parent_block_hash"`
	Builder    Number  `json:"builder_index"`
	// Gwei is what the protocol pays from the builder's balance. For a withheld payload, it may pay
	// nothing.
	Gwei Number `json:"value"`
	// PromisedGwei is what the builder promises to pay within the payload. The protocol does not
	// enforce it.
	PromisedGwei Number `json:"execution_payment"`
}

// SelfBuilt is BUILDER_INDEX_SELF_BUILD of the consensus specifications.
const SelfBuilt Number = math.MaxUint64

// Payload identifies a block's execution payload, and says who gets its fees.
type Payload struct {
	FeeRecipient Address `json:"fee_recipient"`
	BlockHash    Bytes32 `json:"block_hash"`
}

// Attestation is an aggregate of votes in a block.
type Attestation struct {
	Members Bits `json:"aggregation_bits"`
	// Committees is set from Electra on. Before that, Data.Index names the only committee.
	Committees Bits `json:"committee_bits"`
	Data       struct {
		Slot   Number  `json:"slot"`
		Index  Number  `json:"index"`
		Head   Bytes32 `json:"beacon_block_root"`
		Target struct {
			Root Bytes32 `json:"root"`
		} `json:"target"`
	} `json:"data"`
}

// blockMessage is a block or a blinded block as the Beacon API encodes it.
type blockMessage struct {
	Slot     Number  `json:"slot"`
	Proposer Number  `json:"proposer_index"`
	Parent   Bytes32 `json:"parent_root"`
	Body     struct {
		Attestations []Attestation `json:"attestations"`
		Sync         struct {
			Bits Bits `json:"sync_committee_bits"`
		} `json:"sync_aggregate"`
		ProposerSlashings []proposerSlashing `json:"proposer_slashings"`
		AttesterSlashings []attesterSlashing `json:"attester_slashings"`
		Payload           *Payload           `json:"execution_payload"`
		PayloadHeader     *Payload           `json:"execution_payload_header"`
		Bid               struct {
			Message *Bid `json:"message"`
		} `json:"signed_execution_payload_bid"`
	} `json:"body"`
}

type proposerSlashing struct {
	Header struct {
		Message struct {
			Proposer Number `json:"proposer_index"`
		} `json:"message"`
	} `json:"signed_header_1"`
}

type attesterSlashing struct {
	First  indexedAttestation `json:"attestation_1"`
	Second indexedAttestation `json:"attestation_2"`
}

type indexedAttestation struct {
	// Validators is sorted.
	Validators []Number `json:"attesting_indices"`
}

// Block returns the block with this root, which must be the verified head or one of its ancestors.
// It prefers the blinded form, which leaves out the transactions.
func (c *Client) Block(ctx context.Context, root Bytes32) (b *Block, exists bool, err error) {
	if !c.lacksBlindedBlocks.Load() {
		b, err = c.blockFrom(ctx, "/eth/v1/beacon/blinded_blocks/", root)
		if !IsRefusal(err) {
			return b, err == nil, err
		}
	}
	unsupported := errors.Is(err, errors.ErrUnsupported)
	b, err = c.blockFrom(ctx, "/eth/v2/beacon/blocks/", root)
	if HasStatus(err, http.StatusNotFound) {
		return nil, false, nil
	}
	if err == nil && unsupported {
		c.lacksBlindedBlocks.Store(true)
	}
	return b, err == nil, err
}

func (c *Client) blockFrom(ctx context.Context, path string, root Bytes32) (*Block, error) {
	var answer struct {
		Data struct {
			Message blockMessage `json:"message"`
		} `json:"data"`
	}
	decode := func(in *json.Decoder) error { return in.Decode(&answer) }
	if err := c.Read(ctx, path+root.String(), MaxBlock, decode); err != nil {
		return nil, err
	}
	m := answer.Data.Message
	// Reject a response without the list. An empty list would count as evidence that
	// no validator has voted.
	if m.Body.Attestations == nil {
		return nil, fmt.Errorf("block %s from beacon node %s has no list of attestations", root.String(), c.Origin)
	}
	b := &Block{
		Header:       Header{root, m.Parent, uint64(m.Slot)},
		Proposer:     uint64(m.Proposer),
		Attestations: m.Body.Attestations,
		SyncBits:     m.Body.Sync.Bits,
		Slashed:      m.slashed(),
		Payload:      m.Body.Payload,
		Bid:          m.Body.Bid.Message,
	}
	if b.Payload == nil {
		b.Payload = m.Body.PayloadHeader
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

// FeeRecipientOf returns the address that a block names for its proposer's fees.
func (c *Client) FeeRecipientOf(ctx context.Context, b *Block) (Address, error) {
	switch {
	case b.Payload != nil:
		return b.Payload.FeeRecipient, nil
	case b.Bid == nil:
		return Address{}, fmt.Errorf("the block from beacon node %s has neither a payload nor a bid", c.Origin)
	case b.Bid.Builder != SelfBuilt:
		return b.Bid.FeeRecipient, nil
	}
	// The bid of a self-built block pays nothing, and Lighthouse leaves its address zero. Only the
	// payload says who was paid.
	var envelope struct {
		Data struct {
			Message struct {
				Payload Payload `json:"payload"`
			} `json:"message"`
		} `json:"data"`
	}
	path := "/eth/v1/beacon/execution_payload_envelopes/" + b.Root.String()
	if err := c.Read(ctx, path, MaxBlock, func(in *json.Decoder) error { return in.Decode(&envelope) }); err != nil {
		return Address{}, err
	}
	revealed := envelope.Data.Message.Payload
	if revealed.BlockHash != b.Bid.BlockHash {
		return Address{}, fmt.Errorf("beacon node %s returned a payload that does not match the block", c.Origin)
	}
	return revealed.FeeRecipient, nil
}
