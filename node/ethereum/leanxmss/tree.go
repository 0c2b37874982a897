package leanxmss

import (
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// scheme has the secret and the hash functions of a tree.
type scheme interface {
	// newBottom returns the function that computes the lowest nodes with this engine.
	newBottom(e *keccak.Engine) bottom
	// pair sets block to the message of the node with these children.
	pair(block *keccak.Block, level int, index uint64, children []byte)
	// surrogate returns what stands for node 1 of a level in a pruned tree.
	surrogate(level int) []byte
	zero()
}

// bottom computes the subtree with 2^height leaves from the leaf first on, and returns the nodes of
// one level, which is at most the wanted one.
type bottom func(first uint64, height, wanted int) (level int, nodes []byte)

// tree can compute any part of a tree. Its owner calls zero.
type tree struct {
	shape
	scheme
	kernel *keccak.Kernel
}

func newTree(seed *AccountSeed, s shape, kernel *keccak.Kernel) (t *tree, err error) {
	t = &tree{shape: s, kernel: kernel}
	if s.kind == XMSS {
		t.scheme, err = newXMSS(seed, s.realLevels)
	} else {
		t.scheme, err = newVRF(seed)
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// worker computes nodes of a tree in one goroutine. Its owner calls engine.Zero.
type worker struct {
	tree            *tree
	engine          *keccak.Engine
	bottom          bottom
	blocks, digests keccak.Lanes
}

func (t *tree) newWorker() (*worker, error) {
	e, err := t.kernel.NewEngine()
	if err != nil {
		return nil, err
	}
	return &worker{
		tree: t, engine: e, bottom: t.newBottom(e),
		blocks: e.NewLanes(keccak.Rate), digests: e.NewLanes(keccak.DigestLanes),
	}, nil
}

// unit returns the nodes that a unit has in the cache.
func (w *worker) unit(unit int) []byte {
	t := w.tree
	first := uint64(unit) << t.unitLevel //nolint:gosec // not negative
	level, nodes := w.bottom(first, t.unitLevel, min(t.unitLevel, t.cacheLevel))
	return w.fold(first, level, t.cacheLevel, nodes).top()
}

// subtree is a part of a tree, from one level up to another.
type subtree struct {
	firstLeaf  uint64
	firstLevel int
	levels     [][]byte
}

func (s subtree) top() []byte { return s.levels[len(s.levels)-1] }

// appendSiblings appends the path of a leaf through all levels but the top.
func (s subtree) appendSiblings(path []byte, leaf uint64, nodeLength int) []byte {
	for i, nodes := range s.levels[:len(s.levels)-1] {
		sibling := int((leaf-s.firstLeaf)>>(s.firstLevel+i) ^ 1) //nolint:gosec // an index of nodes
		path = append(path, nodes[sibling*nodeLength:][:nodeLength]...)
	}
	return path
}

// fold computes the levels above these nodes, up to top.
func (w *worker) fold(firstLeaf uint64, level, top int, nodes []byte) subtree {
	s := subtree{firstLeaf: firstLeaf, firstLevel: level}
	for ; level < top; level++ {
		if level >= w.tree.realLevels {
			nodes = slices.Concat(nodes, w.tree.surrogate(level))
		}
		s.levels = append(s.levels, nodes)
		nodes = w.parents(level+1, firstLeaf>>(level+1), nodes)
	}
	s.levels = append(s.levels, nodes)
	return s
}

// parents returns the nodes of a level from this index on.
func (w *worker) parents(level int, index uint64, children []byte) []byte {
	length := w.tree.nodeLength
	parents := make([]byte, len(children)/2)
	var block keccak.Block
	for group := range slices.Chunk(parents, w.engine.Width()*length) {
		for state := range len(group) / length {
			w.tree.pair(&block, level, index, children[:2*length])
			w.blocks.Put(state, block[:])
			children = children[2*length:]
			index++
		}
		w.engine.Hash(w.digests, w.blocks, 1)
		for state := range len(group) / length {
			w.digests.Get(state, group[state*length:][:length])
		}
	}
	return parents
}
