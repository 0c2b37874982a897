package keccak

import "encoding/binary"

// The first byte of the padding tells the two hash functions apart.
const (
	// PadKeccak is that of Ethereum's Keccak-256, which is not SHA3-256.
	PadKeccak = 0x01
	// PadSHAKE is that of SHAKE256.
	PadSHAKE = 0x1f
	// LastLane is the last lane of a padded block whose message ends before that lane.
	LastLane = 1 << 63
)

// Block is one block of a message.
type Block [8 * Rate]byte

// Pad fills the block with the parts, which must be shorter than it, and with the padding.
func (b *Block) Pad(first byte, parts ...[]byte) {
	rest := b[:]
	for _, part := range parts {
		rest = rest[copy(rest, part):]
	}
	clear(rest)
	rest[0] = first
	b[len(b)-1] |= 0x80
}

// Lanes is a sequence of lanes for each state of a kernel. They are interleaved: the same lane of
// all states is one vector in memory.
type Lanes struct {
	words []uint64
	width int
}

// From returns the lanes from this one on.
func (l Lanes) From(lane int) Lanes { return Lanes{l.words[lane*l.width:], l.width} }

// Words returns the lanes themselves. With w states, lane i of state s has the index i*w+s.
func (l Lanes) Words() []uint64 { return l.words }

// Put sets the first lanes of a state. The length of data is a multiple of 8.
func (l Lanes) Put(state int, data []byte) {
	for ; len(data) > 0; data, state = data[8:], state+l.width {
		l.words[state] = binary.LittleEndian.Uint64(data)
	}
}

// Get fills out with the first bytes of a state.
func (l Lanes) Get(state int, out []byte) {
	for ; len(out) >= 8; out, state = out[8:], state+l.width {
		binary.LittleEndian.PutUint64(out, l.words[state])
	}
	for i := range out {
		out[i] = byte(l.words[state] >> (8 * i)) //nolint:gosec // one byte of the lane
	}
}

// first returns n lanes, and panics if there are fewer. Assembly checks no bounds.
func (l Lanes) first(n int) []uint64 {
	_ = l.words[n*l.width-1]
	return l.words[:n*l.width]
}
