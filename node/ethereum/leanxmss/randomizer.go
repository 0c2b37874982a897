package leanxmss

import (
	"encoding/binary"
	"math/bits"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

const (
	// maxAttempts is the specification's limit. A search takes about 90,000 attempts.
	maxAttempts = 1 << 32
	// searchBlocks is the number of attempts in each state for one call of the kernel.
	searchBlocks = 8
)

// counter is a randomizer as a big-endian number. Its last four bytes are the upper half of low.
type counter struct{ high, middle, low uint64 }

func (c counter) next() counter {
	var carry uint64
	c.low, carry = bits.Add64(c.low, 1<<32, 0)
	c.middle, carry = bits.Add64(c.middle, 0, carry)
	c.high += carry
	return c
}

// search counts the randomizer up, until the digits of its digest have the right sum. The digest
// hashes the randomizer and rest. The specification wants the first that fits, so that a message
// has only one signature.
func search(e *keccak.Engine, randomizer, rest []byte) (found bool) {
	w := e.Width()
	blocks, digests := e.NewLanes(searchBlocks*keccak.Rate), e.NewLanes(searchBlocks*keccak.DigestLanes)
	var block keccak.Block
	block.Pad(keccak.PadKeccak, make([]byte, hashLength), rest)
	for i := range searchBlocks * w {
		blocks.From(i/w*keccak.Rate).Put(i%w, block[:])
	}
	startOfRest := binary.LittleEndian.Uint64(block[16:])
	c := counter{
		binary.BigEndian.Uint64(randomizer), binary.BigEndian.Uint64(randomizer[8:]),
		uint64(binary.BigEndian.Uint32(randomizer[16:])) << 32,
	}
	for range maxAttempts / searchBlocks / uint64(w) { //nolint:gosec // a width is positive
		for b := range searchBlocks {
			in := blocks.From(b * keccak.Rate).Words()
			for i := range w {
				in[i], in[w+i] = bits.ReverseBytes64(c.high), bits.ReverseBytes64(c.middle)
				in[2*w+i] = bits.ReverseBytes64(c.low) | startOfRest
				c = c.next()
			}
		}
		e.Hash(digests, blocks, searchBlocks)
		for b := range searchBlocks {
			out := digests.From(b * keccak.DigestLanes).Words()
			for i := range w {
				if sumOfDigits(out[i])+sumOfDigits(out[w+i])+sumOfDigits(out[2*w+i]<<32) == digitSum {
					blocks.From(b*keccak.Rate).Get(i, randomizer)
					return true
				}
			}
		}
	}
	return false
}

// sumOfDigits adds the digits of two bits in a lane, by counting each upper bit twice.
func sumOfDigits(lane uint64) int {
	return bits.OnesCount64(lane) + bits.OnesCount64(lane&0xaaaaaaaaaaaaaaaa)
}
