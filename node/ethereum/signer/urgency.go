package signer

import (
	"sync/atomic"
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

// Bulk work pauses after each signature while duties need the processors: on processors that are never idle, each step of a
// duty waits for the scheduler.
const (
	shortPause = 5 * time.Millisecond
	longPause  = 20 * time.Millisecond
)

// demand is what this node has been asked for that is more urgent than bulk work.
type demand struct {
	proposals atomic.Int32              // in progress
	vote      atomic.Pointer[time.Time] // of the last request
}

// note returns a function for the end of the request.
func (d *demand) note(u urgency, now time.Time) (end func()) {
	if u == proposal {
		d.proposals.Add(1)
		return func() { d.proposals.Add(-1) }
	}
	if u == vote {
		d.vote.Store(&now)
	}
	return func() {}
}

// pauseAfter holds back selection proofs of the present slot only for a proposal, since other proposers still wait for theirs.
// What can wait also leaves room for duties that have not come yet. No request makes it pause unless duties are due.
func (d *demand) pauseAfter(u urgency, now time.Time, c Chain) time.Duration {
	last := d.vote.Load()
	switch {
	case u.bulk() == 0 || !c.dutiesAreDue(now), u == selection && d.proposals.Load() == 0:
		return 0
	case u == later && last != nil && now.Sub(*last) < 2*longPause:
		return longPause
	default:
		return shortPause
	}
}

// dutiesAreDue is true from just before a slot, when its block is asked for, until a second after its first third, when
// attestations are due at the latest.
func (c Chain) dutiesAreDue(now time.Time) bool {
	const ahead = 250 * time.Millisecond // in which the bulk requests on their way are answered
	length := time.Duration(c.SecondsPerSlot) * time.Second
	return (now.Sub(c.GenesisTime)+ahead)%length < ahead+length/3+time.Second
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
