//go:build integration

package oncall

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/logtest"
)

const (
	// strangers is the number of other parties' validators in each committee. They always vote.
	strangers     = 16
	firstStranger = 1000
	// inclusionDelay, in slots, leaves a busy machine time to sign.
	inclusionDelay = 3
)

// beacon is a beacon node whose blocks have exactly the votes that the pods got signed.
type beacon struct {
	node  *beacontest.Node
	chain duties.Chain
	// voters is guarded by the node's lock. A voter's position is its validator index.
	voters []voter
}

// voter is a validator of the cluster.
type voter struct {
	key       string
	firstSlot uint64
	podLog    *logtest.Log
}

// startBeacon returns a node that does not answer until follow is called.
func startBeacon(t *testing.T) *beacon {
	t.Helper()
	b := &beacon{node: beacontest.Start(t, validator.Network{})}
	b.node.Set(func(n *beacontest.Node) { n.Down = true })
	return b
}

// follow makes the node serve the chain of a cluster.
func (b *beacon) follow(cluster local.ClusterFile) {
	b.chain = cluster.Beacon
	b.node.Set(func(n *beacontest.Node) {
		n.Down = false
		n.Network = validator.Network{
			ChainID:               cluster.Chain.ChainID,
			DepositContract:       common.HexToAddress(cluster.Chain.DepositContract),
			ForkVersion:           devchain.ForkVersion,
			GenesisValidatorsRoot: common.HexToHash(b.chain.GenesisValidatorsRoot),
		}
		n.GenesisTime = b.chain.GenesisTime
		n.SlotsPerEpoch = uint64(b.chain.SlotsPerEpoch)
		n.Spec["SECONDS_PER_SLOT"] = strconv.FormatInt(b.chain.SecondsPerSlot, 10)
		n.Spec["EPOCHS_PER_SYNC_COMMITTEE_PERIOD"] = "256"
		n.Proposer = func(uint64) uint64 { return firstStranger }
		n.SyncCommittee = func(uint64) []uint64 { return slices.Repeat([]uint64{firstStranger}, 8) }
		n.Committees = func(slot uint64) [][]uint64 { return [][]uint64{b.committee(slot)} }
		n.HeadSlot = b.slot() - 10*n.SlotsPerEpoch
		n.Before = func() {
			for n.HeadSlot < b.slot() {
				n.Extend(b.block(n.HeadSlot + 1))
			}
			n.FinalizedEpoch = n.HeadSlot/n.SlotsPerEpoch - 2
		}
	})
}

func (b *beacon) slot() uint64 { return uint64(b.chain.Slot(time.Now())) }

// activate gives a key duties from the next epoch on.
func (b *beacon) activate(t *testing.T, key string, podLog *logtest.Log) {
	t.Helper()
	pubkey, err := validator.ParsePublicKey(key)
	require.NoError(t, err)
	b.node.Set(func(n *beacontest.Node) {
		v := beacontest.NewValidator(len(b.voters), "active_ongoing")
		v.Credentials = validator.AddressCredentials(common.HexToAddress(local.WithdrawalAddress))
		n.Validators[pubkey] = v
		nextEpoch := b.slot()/n.SlotsPerEpoch + 1
		b.voters = append(b.voters, voter{key, nextEpoch * n.SlotsPerEpoch, podLog})
	})
}

// committee puts each key into the slot in which the example validators attest with it.
func (b *beacon) committee(slot uint64) (members []uint64) {
	perEpoch := uint64(b.chain.SlotsPerEpoch)
	for i, v := range b.voters {
		if slot >= v.firstSlot && (slot+uint64(crc32.ChecksumIEEE([]byte(v.key))))%perEpoch == 0 {
			members = append(members, uint64(i))
		}
	}
	for i := range uint64(strangers) {
		members = append(members, firstStranger+slot%perEpoch*strangers+i)
	}
	return members
}

func (b *beacon) block(slot uint64) beacontest.Block {
	voted := slot - inclusionDelay
	committee := b.committee(voted)
	bits := make([]byte, len(committee)/8+1)
	bits[len(committee)/8] = 1 << (len(committee) % 8) // The highest bit ends the list.
	for seat, index := range committee {
		if index >= firstStranger || b.voters[index].hasAttested(voted) {
			bits[seat/8] |= 1 << (seat % 8)
		}
	}
	block := beacontest.Block{
		Slot: slot, Proposer: firstStranger, Root: rootOf(slot), Parent: rootOf(slot - 1), SyncBits: 0xff,
	}
	block.Attestations = []beacontest.Attestation{{
		Slot: voted, Members: bits, Committees: []byte{1},
		Head: rootOf(voted), Target: rootOf(voted - voted%uint64(b.chain.SlotsPerEpoch)),
	}}
	return block
}

func (v voter) hasAttested(slot uint64) bool {
	return v.podLog.Has(fmt.Sprintf("slot %d: %s: attested", slot, v.key[:10]))
}

func rootOf(slot uint64) (root beacontest.Root) {
	binary.BigEndian.PutUint64(root[:], slot)
	return root
}
