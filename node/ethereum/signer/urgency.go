package signer

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// urgency orders the signatures that wait for a processor, the most urgent first.
type urgency int

const (
	// proposal is the urgency of a block, and of the other messages that its proposer signs for it.
	proposal urgency = iota
	// selection is the urgency of a selection proof for the present slot. Prysm asks for all such proofs before it proposes.
	selection
	// vote is the urgency of an attestation, an aggregate or a committee message.
	vote
	// later is the urgency of messages that no duty of the present slot needs.
	later
	urgencies
)

// turnsPerSlot is each pod's quota of waiting requests in one slot, by urgency. It is enough for a pod with 50,000 keys.
var turnsPerSlot = [urgencies]int{proposal: 32, selection: 2048, vote: 4096}

// laterWithin limits how long a request with the urgency later waits for its turn.
const laterWithin = time.Minute

// bulk returns the number of bulk slots that a turn needs: 1 for messages that clients request by the thousand, and
// otherwise 0.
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
