package leanxmss

import (
	"crypto/sha3"
	"io"

	legacy "golang.org/x/crypto/sha3"
)

// Single hashes use Go's libraries. So verification shares no permutation with the kernels, whose
// results it checks.

// keccak256 fills out with the first bytes of the hash.
func keccak256(out []byte, parts ...[]byte) {
	h := legacy.NewLegacyKeccak256()
	defer h.Reset()
	for _, part := range parts {
		h.Write(part)
	}
	// Sum would copy the state, which Reset then cannot clear.
	_, _ = h.(io.Reader).Read(out)
}

func shake256(out []byte, parts ...[]byte) {
	h := sha3.NewSHAKE256()
	defer h.Reset()
	for _, part := range parts {
		_, _ = h.Write(part)
	}
	_, _ = h.Read(out)
}

// climb replaces a leaf by the root that its path leads to.
func climb(node []byte, leaf uint64, path []byte, parent func(level int, index uint64, left, right []byte)) {
	for level := range Height {
		left, right := node, path[level*len(node):][:len(node)]
		if leaf>>level&1 == 1 {
			left, right = right, left
		}
		parent(level+1, leaf>>(level+1), left, right)
	}
}
