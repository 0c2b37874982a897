package watcher

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	syncSeats  = 8
	syncEpochs = 4
)

var simNetwork = validator.Network{
	Name: "custom", ChainID: 1337, ForkVersion: [4]byte{0x10, 0, 0, 0x38},
	DepositContract: [20]byte{19: 0x42}, GenesisValidatorsRoot: [32]byte{31: 7},
}

// simChain produces the blocks of a beacon node. As on a real chain, committees depend on the
// blocks up to two epochs before. Slots last one second.
type simChain struct {
	// node needs no lock, because the watcher sends requests only while a test waits for it.
	node                          *beacontest.Node
	validators, perEpoch, perSlot uint64
	slot                          uint64
	// branch makes the blocks after a reorg differ from the dropped ones.
	branch byte
	// waiting is the first slot whose attestations no block has included.
	waiting uint64

	// These decide what the next blocks contain. The last validator proposes in the slots that
	// proposers lacks.
	attests      func(epoch, index uint64) bool
	syncs        func(index uint64) bool
	proposers    map[uint64]uint64
	noBlock      map[uint64]bool
	delay        uint64
	feeRecipient beaconapi.Address
	slashings    beacontest.Slashings
	// If votesRightly is nil, no vote names a head or a target.
	votesRightly func(index uint64) bool
	// If isInSet is nil, every validator attests in every epoch, as before Izar.
	isInSet func(epoch, index uint64) bool
}

// serveOn gives the chain its beacon node. Seat i of the sync committee belongs to validator i.
func (c *simChain) serveOn(n *beacontest.Node) {
	c.node = n
	n.SlotsPerEpoch = c.perEpoch
	n.Spec["EPOCHS_PER_SYNC_COMMITTEE_PERIOD"] = strconv.Itoa(syncEpochs)
	n.Committees = c.committees
	n.Proposer = c.proposer
	n.SyncCommittee = func(uint64) []uint64 { return []uint64{0, 1, 2, 3, 4, 5, 6, 7} }
}

func (c *simChain) rotation(epoch uint64) uint64 {
	var seed beacontest.Root
	for _, b := range c.node.Blocks {
		if b.Slot+c.perEpoch < epoch*c.perEpoch {
			seed = b.Root
		}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%#x", seed))
	return binary.BigEndian.Uint64(sum[:]) % c.validators
}

func (c *simChain) committees(slot uint64) [][]uint64 {
	rotation := c.rotation(slot / c.perEpoch)
	members := make([][]uint64, c.perSlot)
	for index := range c.perSlot {
		for i := slot%c.perEpoch*c.perSlot + index; i < c.validators; i += c.perEpoch * c.perSlot {
			if member := (i + rotation) % c.validators; c.isInSet == nil || c.isInSet(slot/c.perEpoch, member) {
				members[index] = append(members[index], member)
			}
		}
	}
	return members
}

func (c *simChain) proposer(slot uint64) uint64 {
	if index, named := c.proposers[slot]; named {
		return index
	}
	return c.validators - 1
}

func (c *simChain) rootAt(slot uint64) (root beacontest.Root) {
	for _, b := range c.node.Blocks {
		if b.Slot <= slot {
			root = b.Root
		}
	}
	return root
}

func (c *simChain) attestations(slot uint64) []beacontest.Attestation {
	if c.votesRightly == nil {
		return []beacontest.Attestation{c.aggregate(slot, func(uint64) bool { return true })}
	}
	right := c.aggregate(slot, c.votesRightly)
	right.Head = c.rootAt(slot)
	right.Target = c.rootAt(slot - slot%c.perEpoch)
	wrong := c.aggregate(slot, func(index uint64) bool { return !c.votesRightly(index) })
	return []beacontest.Attestation{right, wrong}
}

func (c *simChain) aggregate(slot uint64, has func(index uint64) bool) beacontest.Attestation {
	var members, committees beaconapi.Bits
	position := uint64(0)
	for index, committee := range c.committees(slot) {
		committees.Set(uint64(index))
		for _, member := range committee {
			if c.attests(slot/c.perEpoch, member) && has(member) {
				members.Set(position)
			}
			position++
		}
	}
	members.Set(position)
	return beacontest.Attestation{Slot: slot, Members: members, Committees: committees}
}

// produce adds the block of the present slot.
func (c *simChain) produce() {
	if c.noBlock[c.slot] {
		return
	}
	root := beacontest.Root{15: c.branch + 1}
	binary.BigEndian.PutUint64(root[24:], c.slot)
	b := beacontest.Block{
		Slot: c.slot, Proposer: c.proposer(c.slot), Root: root, Parent: c.rootAt(c.slot), Slashings: c.slashings,
		Payload: beacontest.Payload{Hash: root, FeeRecipient: c.feeRecipient},
	}
	for ; c.waiting+c.delay < c.slot; c.waiting++ {
		b.Attestations = append(b.Attestations, c.attestations(c.waiting)...)
	}
	for seat := range uint64(syncSeats) {
		if c.syncs == nil || c.syncs(seat) {
			b.SyncBits |= 1 << seat
		}
	}
	c.node.Extend(b)
	c.slashings = beacontest.Slashings{}
}

// reorg replaces the blocks from a slot on.
func (c *simChain) reorg(from uint64) {
	c.node.Blocks = slices.DeleteFunc(c.node.Blocks, func(b beacontest.Block) bool { return b.Slot >= from })
	c.branch++
	c.waiting = from - 1
	present := c.slot
	for c.slot = from; c.slot <= present; c.slot++ {
		c.produce()
	}
	c.slot = present
}
