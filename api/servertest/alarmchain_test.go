package servertest

import (
	"encoding/binary"
	"math"
	"net/http"
	"strconv"
	"testing"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// The simulated chain has eight validators in each slot's committee. The first of each is ours.
const (
	simSlots      = 4
	simValidators = 8 * simSlots
	selfBuilder   = beacontest.SelfBuilt
)

var simNetwork = validator.Network{ChainID: 1337}

type jsonObject = map[string]any

// alarmChain produces the blocks of a beacon node. A block's root and its payload's hash are its
// slot.
type alarmChain struct {
	*beacontest.Node

	lastPayload uint64
	// votes wait for the next block.
	votes []beacontest.Attestation
	// missHead has a bit for each member of a committee that votes for an older block.
	missHead uint8
	// syncSeats has no validator, or eight whose messages are all included.
	syncSeats []uint64
}

func newAlarmChain(t *testing.T) *alarmChain {
	t.Helper()
	c := &alarmChain{Node: beacontest.New(t, simNetwork), syncSeats: []uint64{}}
	c.SlotsPerEpoch = simSlots
	c.Spec = jsonObject{
		"FULU_FORK_EPOCH": "0", "GLOAS_FORK_EPOCH": decimalOf(math.MaxUint64), "SLOT_DURATION_MS": "4000",
		"EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "256", "MAX_PENDING_DEPOSITS_PER_EPOCH": "16",
		"MAX_PER_EPOCH_ACTIVATION_EXIT_CHURN_LIMIT": "256000000000",
	}
	c.Committees = simCommittees
	c.Proposer = simProposer
	c.SyncCommittee = func(uint64) []uint64 { return c.syncSeats }
	// This is the answer of a default Grandine.
	c.Intercept = beacontest.Reply("/liveness/", beacontest.Answer{
		Status: http.StatusInternalServerError, Body: `{"code":500,"message":"liveness tracking not enabled"}`,
	})
	return c
}

// simBlock says how a block is built. The builder 0 means a block from before Gloas.
type simBlock struct {
	recipient               [20]byte
	builder, gwei, promised uint64
	withheld                bool
}

func simRoot(slot uint64) beacontest.Root {
	return beacontest.Root(binary.BigEndian.AppendUint64(make([]byte, 24), slot))
}

func decimalOf(n uint64) string { return strconv.FormatUint(n, 10) }

// simProposer lets one of our validators propose in the second slot of each epoch.
func simProposer(slot uint64) uint64 {
	if slot%simSlots == 1 {
		return slot / simSlots % simSlots
	}
	return simValidators - 1
}

func simCommittees(slot uint64) [][]uint64 {
	var members []uint64
	for i := slot % simSlots; i < simValidators; i += simSlots {
		members = append(members, i)
	}
	return [][]uint64{members}
}

func (c *alarmChain) change(do func()) { c.Set(func(*beacontest.Node) { do() }) }

func (c *alarmChain) vote(slot uint64, ours bool) {
	voters := uint8(0xfe)
	if ours {
		voters = 0xff
	}
	target := slot / simSlots * simSlots
	c.addVotes(slot, voters&^c.missHead, c.HeadSlot, target)
	c.addVotes(slot, voters&c.missHead, 0, target)
}

func (c *alarmChain) addVotes(slot uint64, members uint8, head, target uint64) {
	c.votes = append(c.votes, beacontest.Attestation{
		Slot: slot, Members: []byte{members, 1}, Committees: []byte{1}, Head: simRoot(head), Target: simRoot(target),
	})
}

func (c *alarmChain) propose(slot uint64, b simBlock) {
	block := beacontest.Block{
		Slot:         slot,
		Proposer:     simProposer(slot),
		Root:         simRoot(slot),
		Parent:       simRoot(c.HeadSlot),
		Attestations: c.votes,
		SyncBits:     0xff,
		Payload:      beacontest.Payload{Hash: simRoot(slot), FeeRecipient: b.recipient},
	}
	if b.builder != 0 {
		block.Bid = &beacontest.Bid{
			ParentHash:   simRoot(c.lastPayload),
			Builder:      b.builder,
			Gwei:         b.gwei,
			PromisedGwei: b.promised,
			Withheld:     b.withheld,
		}
	}
	if !b.withheld {
		c.lastPayload = slot
	}
	c.Extend(block)
	c.votes = nil
}
