package signer

import (
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// maxHashedRoots covers the messages of a slot.
const maxHashedRoots = 256

// hashedRoots keeps the newest signing roots as points of the curve: all validators that vote
// alike sign the same root, and hashing it takes half the time of a signature.
type hashedRoots struct {
	mu     sync.Mutex
	points map[[32]byte]validator.HashedRoot
	roots  [maxHashedRoots][32]byte // in points, the oldest at next
	next   int
}

func newHashedRoots() *hashedRoots {
	return &hashedRoots{points: make(map[[32]byte]validator.HashedRoot)}
}

func (h *hashedRoots) get(root [32]byte) validator.HashedRoot {
	h.mu.Lock()
	point, known := h.points[root]
	h.mu.Unlock()
	if known {
		return point
	}
	point = validator.HashRoot(root)
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.points[root]; known {
		return point
	}
	delete(h.points, h.roots[h.next])
	h.points[root] = point
	h.roots[h.next] = root
	h.next = (h.next + 1) % maxHashedRoots
	return point
}
