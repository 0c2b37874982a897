package beacontest

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Block has the parts of a beacon block that Keysteward reads.
type Block struct {
	Slot, Proposer uint64
	Root, Parent   Root
	Attestations   []Attestation
	// SyncBits has a bit for each seat of a sync committee of eight.
	SyncBits  byte
	Slashings Slashings
	Payload   Payload
	// Bid is set from Gloas on. The payload then comes in an envelope.
	Bid *Bid
}

// Attestation is an aggregate of votes. Members and Committees are bits in the encoding of SSZ.
type Attestation struct {
	Slot                uint64
	Members, Committees []byte
	Head, Target        Root
}

// Slashings has proposers of two blocks, and the signers of pairs of conflicting attestations.
type Slashings struct {
	Proposers []uint64
	Attesters [][2][]uint64
}

// Payload is an execution block.
type Payload struct {
	Number       uint64
	Hash         Root
	FeeRecipient [20]byte
}

// Bid commits a block to its payload.
type Bid struct {
	ParentHash                  Root
	Builder, Gwei, PromisedGwei uint64
	// Withheld means that the payload was never published.
	Withheld bool
}

// SelfBuilt is the builder of a payload that the proposer has built.
const SelfBuilt uint64 = math.MaxUint64

// withBlock makes a route for the block that the request names.
func withBlock(answer func(*Node, Request, Block) Answer) route {
	return func(n *Node, q Request) Answer {
		b, found := n.findBlock(q.parameters["block_id"])
		if !found {
			return notFound
		}
		return answer(n, q, b)
	}
}

func (n *Node) findBlock(id string) (Block, bool) {
	if id == "finalized" {
		return n.Final, n.Final.Root != Root{}
	}
	root, _ := hex.DecodeString(strings.TrimPrefix(id, "0x"))
	slot, err := strconv.ParseUint(id, 10, 64)
	for _, b := range slices.Backward(n.Blocks) {
		named := id == "head" || slices.Equal(b.Root[:], root) || (err == nil && b.Slot == slot)
		if named && b.Slot >= n.FirstSlot && b.Slot <= n.head() {
			return b, true
		}
	}
	return Block{}, false
}

func (n *Node) header(q Request, b Block) Answer {
	return n.fromChain(q, "", fmt.Sprintf(
		`{"root":"%#x","canonical":true,"header":{"message":{"slot":"%d","parent_root":"%#x"}}}`,
		b.Root,
		b.Slot,
		b.Parent,
	))
}

func (n *Node) block(q Request, b Block) Answer {
	if b.Bid != nil {
		return n.fromChain(q, "gloas", b.encode("signed_execution_payload_bid", b.Bid.encode(b.Payload)))
	}
	return n.fromChain(q, n.Fork, b.encode("execution_payload", b.Payload.encode()))
}

func (n *Node) blindedBlock(q Request, b Block) Answer {
	if b.Bid != nil {
		return notFound
	}
	return n.fromChain(q, n.Fork, b.encode("execution_payload_header", b.Payload.encode()))
}

func (n *Node) envelope(q Request, b Block) Answer {
	if b.Bid == nil || b.Bid.Withheld {
		return notFound
	}
	return n.fromChain(q, "gloas", `{"message":{"payload":`+b.Payload.encode()+`}}`)
}

func (b Block) encode(payloadField, payload string) string {
	proposers := listOf(b.Slashings.Proposers, func(index uint64) string {
		return fmt.Sprintf(`{"signed_header_1":{"message":{"proposer_index":"%d"}}}`, index)
	})
	attesters := listOf(b.Slashings.Attesters, func(pair [2][]uint64) string {
		return fmt.Sprintf(`{"attestation_1":{"attesting_indices":%s},"attestation_2":{"attesting_indices":%s}}`,
			jsonNumbers(pair[0]), jsonNumbers(pair[1]))
	})
	return fmt.Sprintf(`{"message":{"slot":"%d","proposer_index":"%d","parent_root":"%#x",`+
		`"body":{"proposer_slashings":%s,"attester_slashings":%s,"attestations":%s,`+
		`"sync_aggregate":{"sync_committee_bits":"0x%02x"},%q:%s}}}`,
		b.Slot, b.Proposer, b.Parent, proposers, attesters,
		listOf(b.Attestations, Attestation.encode), b.SyncBits, payloadField, payload)
}

func (a Attestation) encode() string {
	return fmt.Sprintf(`{"aggregation_bits":"%#x","committee_bits":"%#x",`+
		`"data":{"slot":"%d","index":"0","beacon_block_root":"%#x","target":{"root":"%#x"}}}`,
		a.Members, a.Committees, a.Slot, a.Head, a.Target)
}

func (p Payload) encode() string {
	return fmt.Sprintf(`{"block_number":"%d","block_hash":"%#x","fee_recipient":"%#x"}`,
		p.Number, p.Hash, p.FeeRecipient)
}

func (b *Bid) encode(p Payload) string {
	if b.Builder == SelfBuilt {
		p.FeeRecipient = [20]byte{} // Lighthouse writes no address into its own bid.
	}
	return fmt.Sprintf(`{"message":{"parent_block_hash":"%#x","block_hash":"%#x","fee_recipient":"%#x",`+
		`"builder_index":"%d","value":"%d","execution_payment":"%d"}}`,
		b.ParentHash, p.Hash, p.FeeRecipient, b.Builder, b.Gwei, b.PromisedGwei)
}
