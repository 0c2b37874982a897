//go:build integration

package scenarios

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keysteward/keysteward/cluster/test/internal/leafjudge"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// strangers is the number of other validators. They have the indexes from firstStranger on, and
// always attest.
const strangers, firstStranger = 64, 100

// forkChain adds blocks with the votes of [izarClient]s to a beacon node, and upgrades it to Izar. The
// clients sign when a block is made, so a busy machine costs them no duty. The beacon node's lock
// guards all fields.
type forkChain struct {
	t *testing.T
	// validators is in the order of their indexes.
	validators []validator.PublicKey
	clients    map[string]*izarClient
	judge      leafjudge.Judge
	proofs     []vrfProof
	// attested has each validator's last epoch with a vote.
	attested map[int]uint64
}

type vrfProof struct {
	root  leanxmss.VRFRoot
	slot  uint32
	proof *leanxmss.Proof
}

func (c *forkChain) attach(b *beacontest.Node) {
	b.Committees = func(slot uint64) [][]uint64 { return [][]uint64{c.committee(b, slot)} }
	b.Proposer = func(uint64) uint64 { return firstStranger }
	b.SyncCommittee = func(uint64) []uint64 { return slices.Repeat([]uint64{firstStranger}, 8) }
	b.Vote = func(uint64) (source, target beacontest.Root) { return }
	moveHead := b.Before
	b.Before = func() {
		moveHead()
		first := b.HeadSlot - 4*b.SlotsPerEpoch
		if len(b.Blocks) > 0 {
			first = b.Blocks[len(b.Blocks)-1].Slot + 1
		}
		for slot, head := first, b.HeadSlot; slot <= head; slot++ {
			c.addBlock(b, slot)
		}
	}
}

func isOfIzar(b *beacontest.Node, slot uint64) bool {
	return b.Izar != nil && slot/b.SlotsPerEpoch >= b.Izar.Epoch
}

// committee has, from Izar on, only registered validators, and those with odd indexes in every third
// epoch.
func (c *forkChain) committee(b *beacontest.Node, slot uint64) (members []uint64) {
	for i, pubkey := range c.validators {
		isInSet := !isOfIzar(b, slot) || (c.izarKey(b, pubkey) != nil && (i%2 == 0 || slot/b.SlotsPerEpoch%3 == 0))
		if isInSet && uint64(i)%b.SlotsPerEpoch == slot%b.SlotsPerEpoch {
			members = append(members, uint64(i))
		}
	}
	for i := slot % b.SlotsPerEpoch; i < strangers; i += b.SlotsPerEpoch {
		members = append(members, firstStranger+i)
	}
	return members
}

func (*forkChain) izarKey(b *beacontest.Node, pubkey validator.PublicKey) []byte {
	return b.Izar.Validators[pubkey].Key
}

func rootOfSlot(slot uint64) (root beacontest.Root) {
	binary.BigEndian.PutUint64(root[:], slot)
	return root
}

func (c *forkChain) addBlock(b *beacontest.Node, slot uint64) {
	if isOfIzar(b, slot) && b.Izar.Validators == nil {
		b.UpgradeToIzar(b.Heze.Registrations)
	}
	block := beacontest.Block{
		Slot: slot, Proposer: firstStranger, Root: rootOfSlot(slot), Parent: rootOfSlot(slot - 1), SyncBits: 0xff,
		Payload: beacontest.Payload{Number: slot},
	}
	// A block of the fork takes no BLS signature.
	if voted := slot - 1; isOfIzar(b, voted) == isOfIzar(b, slot) {
		members := c.committee(b, voted)
		bits := make([]byte, len(members)/8+1)
		bits[len(members)/8] = 1 << (len(members) % 8)
		for seat, index := range members {
			if index >= firstStranger || c.attest(b, int(index), voted) {
				bits[seat/8] |= 1 << (seat % 8)
			}
		}
		block.Attestations = []beacontest.Attestation{{
			Slot: voted, Members: bits, Committees: []byte{1, 0, 0, 0, 0, 0, 0, 0},
			Head: rootOfSlot(voted), Target: rootOfSlot(voted - voted%b.SlotsPerEpoch),
		}}
	}
	b.Extend(block)
}

func (c *forkChain) attest(b *beacontest.Node, index int, slot uint64) bool {
	signers, epoch := 0, slot/b.SlotsPerEpoch
	for _, client := range c.clients {
		if !isOfIzar(b, slot) {
			if slices.Contains(client.bls, c.validators[index]) {
				signers++
			}
			continue
		}
		if key := client.pq[leanxmss.PublicKey(c.izarKey(b, c.validators[index]))]; key != nil && epoch > key.target {
			signers++
			key.target = epoch
			c.judge.Sign(&key.Counter)
			proof, err := key.prover.Prove(slot)
			assert.NoError(c.t, err) //nolint:testifylint // an HTTP handler must not call FailNow
			c.proofs = append(c.proofs, vrfProof{key.vrfRoot, uint32(slot), proof})
		}
	}
	assert.LessOrEqual(c.t, signers, 1, "two pods sign for validator %d", index)
	if signers > 0 {
		c.attested[index] = epoch
	}
	return signers > 0
}
