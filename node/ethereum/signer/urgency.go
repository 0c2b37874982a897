package signer

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// urgency is the priority of a signing request that waits for a processor. A lower value is more urgent.
type urgency int

const (
	// proposal is the urgency of a block, and of the other messages that a validator signs in order to propose a block.
	proposal urgency = iota
	// selection is the urgency of a selection proof for the present slot. Prysm asks for all such proofs before it proposes.
	selection
	// vote is the urgency of an attestation, an aggregate or a committee message.
	vote
	// later is the lowest urgency. It applies to messages that are not needed in the current slot.
	later
	urgencies
)

// turnsPerSlot limits how many requests of each urgency one pod may queue during one slot. Further requests get the lowest
// urgency. The limits are enough for a pod with 50,000 keys.
var turnsPerSlot = [urgencies]int{proposal: 32, selection: 2048, vote: 4096}

// holdPerSlot keeps a busy pod from starving requests of the lowest urgency. Those requests are held back while blocks and
// votes are being signed, but for no more than holdPerSlot in total per slot. The value is below one second, because the pod's
// signer proxy tries other nodes after waiting that long.
const holdPerSlot = 900 * time.Millisecond

// laterWithin limits how long a request of the lowest urgency waits for a processor.
const laterWithin = time.Minute

// bulk returns 1 if requests of this urgency are bulk work, and 0 otherwise. Bulk work is the messages that validator clients
// request by the thousand. [turns] uses the result to count and limit the bulk requests that run at the same time.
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
