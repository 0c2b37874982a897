package leanxmss

import (
	"bytes"
	"encoding/binary"
	"slices"
)

const (
	// digitSum is the sum that the digits of a digest must have. It replaces a checksum.
	digitSum = 160
	// frame separates these messages from those of other schemes.
	frame = "\x00\x12leanXMSS:160-v1\x00\x00\x00"
)

// Message is what a leaf signs.
type Message [40]byte

// Signature has the leaf's number, a randomizer, one value of each chain, and the leaf's path.
type Signature [4 + hashLength + chains*hashLength + Height*hashLength]byte

// Leaf returns the number of the leaf that signed.
func (s *Signature) Leaf() uint32 { return binary.BigEndian.Uint32(s[:]) }

func (s *Signature) randomizer() []byte { return s[4:][:hashLength] }
func (s *Signature) values() []byte     { return s[4+hashLength:][:chains*hashLength] }
func (s *Signature) path() []byte       { return s[len(s)-Height*hashLength:] }

// Verify reports whether the key has signed the message.
func (k PublicKey) Verify(message Message, signature *Signature) bool {
	parameter, leaf := k.Parameter(), uint64(signature.Leaf())
	digits, sum := k.digits(signature.randomizer(), message, leaf)
	if sum != digitSum {
		return false
	}
	ends := slices.Clone(signature.values())
	for chain, digit := range digits {
		parameter.walk(ends[chain*hashLength:][:hashLength], leaf, chain, digit, chainSteps)
	}
	node := make([]byte, hashLength)
	header := parameter.header(leafAddress, leaf, 0, 0)
	keccak256(node, header[:], ends)
	climb(node, leaf, signature.path(), func(level int, index uint64, left, right []byte) {
		header := parameter.header(nodeAddress, 0, level, index)
		keccak256(node, header[:], left, right)
	})
	return bytes.Equal(node, k.root())
}

// afterRandomizer returns the rest of what a digest hashes.
func (k PublicKey) afterRandomizer(message Message, leaf uint64) []byte {
	return slices.Concat(k[:], []byte(frame), message[:], bigEndian(leaf))
}

// digits returns the position in each chain that a signature reveals.
func (k PublicKey) digits(randomizer []byte, message Message, leaf uint64) (digits [chains]uint64, sum uint64) {
	digest := make([]byte, hashLength)
	keccak256(digest, randomizer, k.afterRandomizer(message, leaf))
	for i := range digits {
		digits[i] = uint64(digest[i/4] >> (6 - 2*(i%4)) & 3)
		sum += digits[i]
	}
	return digits, sum
}
