package leanxmss

import (
	"encoding/binary"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

const (
	// valueLength is the length of the VRF's secrets and nodes.
	valueLength = 40
	// One stream of SHAKE256 has the secrets of a batch of 2^batchLevel slots.
	batchLevel    = 10
	secretsDomain = "VRF_SECRET"
)

// vrf is the scheme of the tree of slots.
type vrf struct{ seed *[SeedLength]byte }

func newVRF(account *AccountSeed) (*vrf, error) {
	v := &vrf{new([SeedLength]byte)}
	return v, account.expand("VRF key", v.seed)
}

func (v *vrf) zero() { clear(v.seed[:]) }

func (*vrf) pair(block *keccak.Block, _ int, _ uint64, children []byte) {
	block.Pad(keccak.PadSHAKE, children)
}

func (v *vrf) surrogate(level int) []byte {
	node := make([]byte, valueLength)
	position := append(littleEndian(1), byte(level)) //nolint:gosec // up to Height
	shake256(node, []byte("VRF_SURROGATE"), v.seed[:], position)
	return node
}

// secret writes the secret of one slot to out.
func (v *vrf) secret(out []byte, slot uint64) {
	stream := make([]byte, (slot%(1<<batchLevel)+1)*valueLength)
	defer clear(stream)
	shake256(stream, []byte(secretsDomain), v.seed[:], littleEndian(slot>>batchLevel))
	copy(out, stream[len(stream)-valueLength:])
}

// newBottom gives each state a batch of its own, which it turns into leaves and folds in place.
func (v *vrf) newBottom(e *keccak.Engine) bottom {
	blocksFor := func(slots int) int { return (slots*keccak.DigestLanes + keccak.Rate - 1) / keccak.Rate }
	stream, firstSlots := e.NewLanes(keccak.SqueezeLanes(blocksFor(1<<batchLevel))), e.NewLanes(1)
	return func(first uint64, height, wanted int) (int, []byte) {
		level, slots := min(wanted, batchLevel), 1<<min(height, batchLevel)
		// A subtree that is smaller than a batch can begin within it.
		skipped := int(first % (1 << batchLevel))
		nodes := make([]byte, valueLength<<(height-level))
		var block keccak.Block
		for rest := nodes; len(rest) > 0; {
			for state := range e.Width() {
				block.Pad(keccak.PadSHAKE, []byte(secretsDomain), v.seed[:], littleEndian(first>>batchLevel))
				stream.Put(state, block[:])
				firstSlots.Words()[state] = first
				first += 1 << batchLevel
			}
			clear(block[:])
			values := e.Squeeze(stream, blocksFor(skipped+slots)).From(skipped * keccak.DigestLanes)
			e.VRFLeaves(values, firstSlots, slots)
			for below := range level {
				e.VRFNodes(values, slots>>(below+1))
			}
			for state, length := 0, slots>>level*valueLength; state < e.Width() && len(rest) > 0; state++ {
				values.Get(state, rest[:length])
				rest = rest[length:]
			}
		}
		return level, nodes
	}
}

func littleEndian(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }
