// Package ssz computes hash tree roots of the consensus specification (SSZ merkleization). Data is
// split into chunks of 32 bytes, which become the leaves of a Merkle tree.
package ssz

import (
	"crypto/sha256"
	"encoding/binary"
)

// Pair hashes two nodes of a Merkle tree into their parent.
func Pair(left, right [32]byte) [32]byte {
	var both [64]byte
	copy(both[:32], left[:])
	copy(both[32:], right[:])
	return sha256.Sum256(both[:])
}

// Uint64 is the hash tree root of a uint64.
func Uint64(n uint64) [32]byte {
	var chunk [32]byte
	binary.LittleEndian.PutUint64(chunk[:], n)
	return chunk
}

// Vector is the hash tree root of a vector of bytes.
func Vector(data []byte) [32]byte {
	tree := NewTree(uint64(len(data)+31) / 32)
	for ; len(data) > 32; data = data[32:] {
		tree.Add([32]byte(data))
	}
	var last [32]byte
	copy(last[:], data)
	tree.Add(last)
	return tree.Root()
}

// Container is the hash tree root of a container with these field roots.
func Container(fields ...[32]byte) [32]byte {
	tree := NewTree(uint64(len(fields)))
	for _, field := range fields {
		tree.Add(field)
	}
	return tree.Root()
}
