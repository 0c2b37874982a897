//go:build !race

package server

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	slotTime      = 12 * time.Second
	slotsPerEpoch = 32
	// blockArrival is when the beacon nodes get a slot's block. No timer of a node is due then.
	blockArrival = 1900 * time.Millisecond
	// historyEpochs is how many epochs of blocks the chain has when the cluster starts.
	historyEpochs = 3

	// Each slot has one committee: a key of each pod, followed by other people's validators.
	ordinaryPods  = 3
	committeeSize = 7
	// ownProposal is the slot of each epoch in which the validator with the same index proposes.
	ownProposal = 9
	stranger    = ordinaryPods * slotsPerEpoch

	fuluVersion      = "0x70000910"
	poolFeeRecipient = "0x00000000000000000000000000000000000000fe"
)

// ordinaryChain is Hoodi without faults: every slot has a block with the votes of the slot before.
// Hoodi has mainnet's times and intervals, and its deposit contract exists from the first block on.
type ordinaryChain struct {
	t         *testing.T
	network   validator.Network
	execution *chaintest.Chain
	nodes     []*beacontest.Node
	blocks    []beacontest.Block
	// firstSlot is the slot of execution block 1.
	firstSlot uint64
	// dutiesFrom is the first slot in which the cluster's validators do their duties.
	dutiesFrom uint64
}

// newOrdinaryChain waits until the epoch begins, and returns the chain up to that time.
func newOrdinaryChain(t *testing.T, execution *chaintest.Chain, epoch uint64) *ordinaryChain {
	t.Helper()
	network, err := validator.NetworkByName("hoodi")
	require.NoError(t, err)
	c := &ordinaryChain{t: t, network: network, execution: execution}
	c.firstSlot = (epoch - historyEpochs) * slotsPerEpoch
	c.dutiesFrom = (epoch + 1) * slotsPerEpoch
	execution.Front.Changing(c.asHoodi)
	c.await(epoch*slotsPerEpoch, 0)
	for i := range 3 {
		n := c.newBeaconNode()
		// If a member asks all nodes at once, the order of their answers is always the same.
		n.Delay = time.Duration(i) * time.Microsecond
		c.nodes = append(c.nodes, n)
	}
	for slot := c.firstSlot; slot < epoch*slotsPerEpoch; slot++ {
		c.addBlock(slot)
	}
	return c
}

func (c *ordinaryChain) start(slot uint64) time.Time {
	return time.Unix(int64(c.network.GenesisTime), 0).Add(time.Duration(slot) * slotTime)
}

func (c *ordinaryChain) await(slot uint64, into time.Duration) {
	<-time.After(time.Until(c.start(slot).Add(into)))
}

// asHoodi gives the execution client Hoodi's chain ID and times. The client lacks its genesis
// block, like one that has pruned its history, because that block's hash would be wrong.
func (c *ordinaryChain) asHoodi(call chaintest.Call, result json.RawMessage) json.RawMessage {
	if call.Method == "eth_chainId" {
		return fmt.Appendf(nil, `"%#x"`, c.network.ChainID)
	}
	var block map[string]any
	if call.Method != "eth_getBlockByNumber" || json.Unmarshal(result, &block) != nil || block == nil {
		return result
	}
	number := hexutil.MustDecodeUint64(block["number"].(string))
	if number == 0 {
		return json.RawMessage("null")
	}
	block["timestamp"] = hexutil.Uint64(c.start(c.firstSlot + number - 1).Unix())
	changed, err := json.Marshal(block)
	assert.NoError(c.t, err)
	return changed
}

func (c *ordinaryChain) newBeaconNode() *beacontest.Node {
	n := beacontest.New(c.t, c.network)
	n.GenesisTime = int64(c.network.GenesisTime)
	n.Spec = map[string]any{
		"SECONDS_PER_SLOT": "12", "EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "256", "MAX_COMMITTEES_PER_SLOT": "64",
		"ELECTRA_FORK_EPOCH": "2048", "ELECTRA_FORK_VERSION": "0x60000910",
		"FULU_FORK_EPOCH": "50688", "FULU_FORK_VERSION": fuluVersion,
		"MAX_PENDING_DEPOSITS_PER_EPOCH": "16", "MAX_PER_EPOCH_ACTIVATION_EXIT_CHURN_LIMIT": "256000000000",
	}
	n.Committees = func(slot uint64) [][]uint64 {
		members := make([]uint64, committeeSize)
		for seat := range members {
			members[seat] = validatorOf(seat, slot)
		}
		return [][]uint64{members}
	}
	n.SyncCommittee = func(uint64) []uint64 { return slices.Repeat([]uint64{stranger}, 8) }
	n.Proposer = c.proposer
	n.Vote = checkpointsOf
	n.IsLive = func(uint64) bool { return false }
	return n
}

// validatorOf returns the index of the validator that has a seat in a slot's committee.
func validatorOf(seat int, slot uint64) uint64 {
	return uint64(seat)*slotsPerEpoch + slot%slotsPerEpoch
}

func (c *ordinaryChain) proposer(slot uint64) uint64 {
	if slot >= c.dutiesFrom && slot%slotsPerEpoch == ownProposal {
		return ownProposal
	}
	return stranger
}

func rootOf(slot uint64) (root beacontest.Root) {
	binary.BigEndian.PutUint64(root[:], slot)
	return root
}

func checkpointsOf(slot uint64) (source, target beacontest.Root) {
	first := slot - slot%slotsPerEpoch
	return rootOf(first - slotsPerEpoch), rootOf(first)
}

// addBlock gives all nodes the slot's block. A builder makes it, and pays if the block is ours.
func (c *ordinaryChain) addBlock(slot uint64) {
	builder := chaintest.AccountKey(chaintest.Stranger)
	if c.proposer(slot) != stranger {
		c.execution.Pay(builder, common.HexToAddress(poolFeeRecipient), chaintest.Ether(1), nil)
	}
	voters := byte(0xff)
	if slot <= c.dutiesFrom {
		voters <<= ordinaryPods
	}
	_, target := checkpointsOf(slot - 1)
	block := beacontest.Block{
		Slot: slot, Proposer: c.proposer(slot), Root: rootOf(slot), Parent: rootOf(slot - 1), SyncBits: 0xff,
		Attestations: []beacontest.Attestation{{
			Slot: slot - 1, Head: rootOf(slot - 1), Target: target,
			Members: []byte{voters}, Committees: binary.LittleEndian.AppendUint64(nil, 1),
		}},
		Payload: beacontest.Payload{
			Number:       slot - c.firstSlot + 1,
			Hash:         c.execution.Backend.Commit(),
			FeeRecipient: crypto.PubkeyToAddress(builder.PublicKey),
		},
	}
	c.blocks = append(c.blocks, block)
	finalEpoch := slot/slotsPerEpoch - 2
	final := c.blocks[max(finalEpoch*slotsPerEpoch, c.firstSlot)-c.firstSlot]
	for _, n := range c.nodes {
		n.Set(func(n *beacontest.Node) {
			n.Extend(block)
			n.FinalizedEpoch = finalEpoch
			n.Final = final
		})
	}
}

func (c *ordinaryChain) forkInfo() string {
	return fmt.Sprintf(`"fork_info":{"fork":{"previous_version":%q,"current_version":%[1]q,"epoch":"50688"},`+
		`"genesis_validators_root":"%#x"}`, fuluVersion, c.network.GenesisValidatorsRoot)
}

// attestation returns the request to sign the vote on which the beacon nodes agree.
func (c *ordinaryChain) attestation(slot uint64) string {
	source, target := checkpointsOf(slot)
	epoch := slot / slotsPerEpoch
	return fmt.Sprintf(`{"type":"ATTESTATION",%s,"attestation":{"slot":"%d","index":"0","beacon_block_root":"%#x",`+
		`"source":{"epoch":"%d","root":"%#x"},"target":{"epoch":"%d","root":"%#x"}}}`,
		c.forkInfo(), slot, rootOf(slot), epoch-1, source, epoch, target)
}

// proposal returns the request to sign the slot's block.
func (c *ordinaryChain) proposal(slot uint64) string {
	return fmt.Sprintf(`{"type":"BLOCK_V2",%s,"beacon_block":{"version":"FULU","block_header":{"slot":"%d",`+
		`"proposer_index":"%d","parent_root":"%#x","state_root":"%#[4]x","body_root":"%#[4]x"}}}`,
		c.forkInfo(), slot, c.proposer(slot), rootOf(slot-1))
}
