package ssz

import "math/bits"

// maxDepth is the maximum depth of a tree. A tree of this depth has room for more chunks than fit
// in memory.
const maxDepth = 40

// zeros has, for each depth, the root of a tree whose chunks are all zero.
var zeros = func() (roots [maxDepth + 1][32]byte) {
	for depth := range maxDepth {
		roots[depth+1] = Pair(roots[depth], roots[depth])
	}
	return roots
}()

// Tree computes the Merkle root of chunks that are added one by one. It stores only the roots of
// complete subtrees, not the chunks.
type Tree struct {
	depth int
	// count is the number of chunks in the tree. In a progressive tree it counts only the last
	// subtree.
	count uint64
	// full[i] is the root of 2^i chunks if bit i of count is set.
	full [maxDepth + 1][32]byte

	progressive bool
	// finished has the roots of a progressive tree's subtrees, except the last.
	finished [][32]byte
}

// NewTree returns a tree for at most limit chunks; the caller must not add more. The tree is padded
// with zero chunks to limit, rounded up to a power of two.
func NewTree(limit uint64) Tree {
	if limit < 2 {
		return Tree{}
	}
	return Tree{depth: bits.Len64(limit - 1)}
}

// NewProgressiveTree returns a tree without limit (EIP-7916): a chain of subtrees, each with four
// times the chunks of the one before.
func NewProgressiveTree() Tree { return Tree{progressive: true} }

// Add appends a chunk.
func (t *Tree) Add(chunk [32]byte) {
	if t.progressive && t.count == 1<<t.depth {
		t.finished = append(t.finished, t.subtree())
		t.depth += 2
		t.count = 0
	}
	level := 0
	for ; t.count>>level&1 == 1; level++ {
		chunk = Pair(t.full[level], chunk)
	}
	t.full[level] = chunk
	t.count++
}

// Root returns the root of the chunks so far.
func (t *Tree) Root() [32]byte {
	if !t.progressive {
		return t.subtree()
	}
	var root [32]byte
	if t.count > 0 {
		root = Pair(t.subtree(), root)
	}
	for i := len(t.finished) - 1; i >= 0; i-- {
		root = Pair(t.finished[i], root)
	}
	return root
}

// subtree returns the root of the chunks since the last finished subtree, padded with zero chunks.
func (t *Tree) subtree() [32]byte {
	if t.count == 0 {
		return zeros[t.depth]
	}
	level := bits.TrailingZeros64(t.count)
	if level == t.depth {
		return t.full[level]
	}
	// node begins as the first all-zero node after the last chunk, and is hashed up to the root.
	node := zeros[level]
	for ; level < t.depth; level++ {
		if t.count>>level&1 == 1 {
			node = Pair(t.full[level], node)
		} else {
			node = Pair(node, zeros[level])
		}
	}
	return node
}
