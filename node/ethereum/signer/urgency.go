package signer

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// urgency orders the signatures that wait for a processor, the most urgent first.
type urgency int

const (
	// proposal is a block, and what its proposer signs with it.
	proposal urgency = iota
	// selection is a selection proof of the present slot: Prysm asks for all of them before it proposes.
	selection
	// vote is an attestation, an aggregate or a message of a committee.
	vote
	// later is what no duty of the present slot needs.
	later
	urgencies
)

// turnsPerSlot are enough for a pod with 50,000 keys.
var turnsPerSlot = [urgencies]int{proposal: 32, selection: 2048, vote: 4096}

// laterWithin bounds the wait of a signature that is not urgent.
const laterWithin = time.Minute

// bulk is 1 for what clients ask for by the thousand, else 0.
func (u urgency) bulk() int {
	if u == selection || u == later {
		return 1
	}
	return 0
}

func urgencyOf(m *message.Message, presentSlot uint64) urgency {
	switch m.Type {
	case message.TypeBlock, message.TypeBlockV2, message.TypeRandaoReveal, message.TypeExecutionPayloadEnvelope,
		message.TypeBuilderRequestAuth:
		return proposal
	case message.TypeAggregationSlot, message.TypeSyncCommitteeSelectionProof:
		if m.Slot > presentSlot {
			return later
		}
		return selection
	case message.TypeValidatorRegistration, message.TypeProposerPreferences:
		return later
	default:
		return vote
	}
}
