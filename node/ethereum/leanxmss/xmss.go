package leanxmss

import (
	"encoding/binary"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

const (
	hashLength = 20
	// A one-time key has chains of chainSteps hashes each.
	chains     = 80
	chainSteps = 3

	addressLength = 22
	// headerLength is the length of the parameter and the address, with which messages begin.
	headerLength = hashLength + addressLength
	// secretBlocks is the number of blocks that the starts of all chains fill, and leafBlocks the
	// number in the message that hashes their ends.
	secretBlocks = 12
	leafBlocks   = 13
)

// These are the types of addresses.
const (
	chainAddress     = 0
	leafAddress      = 1
	nodeAddress      = 2
	secretsAddress   = 5
	surrogateAddress = 8
	keyAddress       = 9
)

// header returns the parameter and an address, which make each hash of each key a function of its
// own.
func (p *Parameter) header(kind byte, leaf uint64, second int, third uint64) (h [headerLength]byte) {
	copy(h[:], p[:])
	h[hashLength+9] = kind
	binary.BigEndian.PutUint32(h[hashLength+10:], uint32(leaf))   //nolint:gosec // below 2^Height
	binary.BigEndian.PutUint32(h[hashLength+14:], uint32(second)) //nolint:gosec // a chain or a level
	binary.BigEndian.PutUint32(h[hashLength+18:], uint32(third))  //nolint:gosec // below 2^Height
	return h
}

// walk advances the value of a chain from one position to another.
func (p *Parameter) walk(value []byte, leaf uint64, chain int, from, to uint64) {
	for step := from; step < to; step++ {
		header := p.header(chainAddress, leaf, chain, step)
		keccak256(value, header[:], value)
	}
}

// xmss is the scheme of the tree of one-time keys.
type xmss struct {
	parameter Parameter
	// randomizerKey makes the randomizers of signatures unpredictable.
	seed, randomizerKey *[SeedLength]byte
}

func newXMSS(account *AccountSeed, realLevels int) (*xmss, error) {
	x := &xmss{seed: new([SeedLength]byte), randomizerKey: new([SeedLength]byte)}
	if err := account.expand("leanXMSS key", x.seed); err != nil {
		return nil, err
	}
	out := make([]byte, hashLength+SeedLength)
	defer clear(out)
	header := x.parameter.header(keyAddress, 0, 0, 0)
	shake256(out, []byte("leanXMSS"), make([]byte, 8), bigEndian(1<<realLevels-1), header[hashLength:], x.seed[:])
	copy(x.parameter[:], out)
	copy(x.randomizerKey[:], out[hashLength:])
	return x, nil
}

func (x *xmss) zero() {
	clear(x.seed[:])
	clear(x.randomizerKey[:])
}

func (x *xmss) pair(block *keccak.Block, level int, index uint64, children []byte) {
	header := x.parameter.header(nodeAddress, 0, level, index)
	block.Pad(keccak.PadKeccak, header[:], children)
}

func (x *xmss) surrogate(level int) []byte {
	node := make([]byte, hashLength)
	header := x.parameter.header(surrogateAddress, 0, level, 1)
	shake256(node, header[:], x.seed[:])
	return node
}

// reveal fills values with the chains of a leaf, each at its position.
func (x *xmss) reveal(values []byte, leaf uint64, positions [chains]uint64) {
	header := x.parameter.header(secretsAddress, leaf, 0, 0)
	shake256(values, header[:], x.seed[:])
	for chain, position := range positions {
		x.parameter.walk(values[chain*hashLength:][:hashLength], leaf, chain, 0, position)
	}
}

// leafHasher computes one leaf in each state of an engine. From the seed to the leaf, the data
// stays interleaved.
type leafHasher struct {
	*xmss
	engine                                 *keccak.Engine
	stream, header, values, message, state keccak.Lanes
}

func (x *xmss) newBottom(e *keccak.Engine) bottom {
	h := &leafHasher{
		xmss: x, engine: e,
		stream: e.NewLanes(keccak.SqueezeLanes(secretBlocks)),
		header: e.NewLanes(keccak.HeaderLanes), values: e.NewLanes(chains * keccak.ChainLanes),
		message: e.NewLanes(leafBlocks * keccak.Rate), state: e.NewLanes(keccak.StateLanes),
	}
	return func(first uint64, height, _ int) (int, []byte) {
		leaves := make([]byte, hashLength<<height)
		for i := 0; i < 1<<height; i += e.Width() {
			h.hash(first + uint64(i))
			for state := range min(e.Width(), 1<<height) {
				h.state.Get(state, leaves[(i+state)*hashLength:][:hashLength])
			}
		}
		return 0, leaves
	}
}

// hash leaves the leaves from first on in h.state.
func (h *leafHasher) hash(first uint64) {
	var block keccak.Block
	for state, leaf := 0, first; state < h.engine.Width(); state, leaf = state+1, leaf+1 {
		header := h.parameter.header(secretsAddress, leaf, 0, 0)
		block.Pad(keccak.PadSHAKE, header[:], h.seed[:])
		h.stream.Put(state, block[:])
	}
	clear(block[:])
	h.spread(h.engine.Squeeze(h.stream, secretBlocks))
	for step := range uint64(chainSteps) {
		h.putHeaders(h.header, chainAddress, first, step)
		h.engine.ChainStep(h.values, h.header, chains)
	}
	h.putHeaders(h.message, leafAddress, first, 0)
	h.gather()
	h.engine.Absorb(h.state, h.message, leafBlocks)
}

func (h *leafHasher) putHeaders(lanes keccak.Lanes, kind byte, first, step uint64) {
	var padded [8 * keccak.HeaderLanes]byte
	for state, leaf := 0, first; state < h.engine.Width(); state, leaf = state+1, leaf+1 {
		*(*[headerLength]byte)(padded[:]) = h.parameter.header(kind, leaf, 0, step)
		lanes.Put(state, padded[:])
	}
}

// spread gives each chain lanes of its own. In the stream, two chains fill five lanes.
func (h *leafHasher) spread(stream keccak.Lanes) {
	in, out, w := stream.Words(), h.values.Words(), h.engine.Width()
	for range chains / 2 {
		copy(out, in[:3*w])
		for i := range w {
			a, b, c := in[2*w+i], in[3*w+i], in[4*w+i]
			out[3*w+i], out[4*w+i], out[5*w+i] = a>>32|b<<32, b>>32|c<<32, c>>32
		}
		in, out = in[5*w:], out[6*w:]
	}
}

// gather appends the ends of the chains and the padding to the header of the message, which ends
// after two bytes of a lane. The message's other lanes stay zero.
func (h *leafHasher) gather() {
	in, out, w := h.values.Words(), h.message.From(headerLength/8).Words(), h.engine.Width()
	for range chains / 2 {
		for i := range w {
			a, b, c := in[i], in[w+i], in[2*w+i]
			d, e, f := in[3*w+i], in[4*w+i], in[5*w+i]
			out[i] |= a << 16
			out[w+i], out[2*w+i] = a>>48|b<<16, b>>48|c<<32>>16|d<<48
			out[3*w+i], out[4*w+i], out[5*w+i] = d>>16|e<<48, e>>16|f<<48, f<<32>>48
		}
		in, out = in[6*w:], out[5*w:]
	}
	for i := range w {
		out[i] |= keccak.PadKeccak << 16
		out[len(out)-w+i] = keccak.LastLane
	}
}
