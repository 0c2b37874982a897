package signer

import (
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// maxHashedRoots is large enough for the distinct messages of one slot.
const maxHashedRoots = 256

// hashedRoots caches the curve points of the newest signing roots. All validators that vote the
// same way sign the same root, and hashing a root to the curve takes half the time of a signature.
type hashedRoots struct {
	mu     sync.Mutex
	points map[[32]byte]validator.HashedRoot
	// roots is a ring buffer of the roots that points contains. The oldest one is roots[next].
	roots [maxHashedRoots][32]byte
	next  int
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
