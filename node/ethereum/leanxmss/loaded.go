package leanxmss

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// ErrRange is wrapped by errors about a leaf or a slot that a key lacks.
var ErrRange = errors.New("beyond the end of the key")

// loaded is a tree with a cache that leads to its root. It serves a signer or a prover.
type loaded struct {
	mu sync.Mutex
	// tree is nil after zero.
	tree *tree
	// upper has the levels from the cache on, and lower the subtree below it that was used last.
	upper, lower subtree
}

// load fails unless the cache leads to the root.
func load(seed *AccountSeed, want shape, root []byte, cache *Cache, kernel *keccak.Kernel) (*loaded, error) {
	if cache.shape != want {
		return nil, fmt.Errorf("%w: it is for the %s tree with 2^%d leaves, expected the %s tree with 2^%d",
			ErrCache, cache.kind, cache.realLevels, want.kind, want.realLevels)
	}
	t, err := newTree(seed, want, kernel)
	if err != nil {
		return nil, err
	}
	upper, err := t.above(cache)
	if err == nil && !bytes.Equal(upper.top(), root) {
		err = fmt.Errorf(
			"%w: the nodes do not lead to the key's %s root: the cache is damaged, or belongs to another key",
			ErrCache, t.kind)
	}
	if err != nil {
		t.zero()
		return nil, err
	}
	return &loaded{tree: t, upper: upper}, nil
}

// above returns the levels from the cache up to the root.
func (t *tree) above(cache *Cache) (subtree, error) {
	w, err := t.newWorker()
	if err != nil {
		return subtree{}, err
	}
	defer w.engine.Zero()
	return w.fold(0, t.cacheLevel, Height, cache.nodes()), nil
}

// open fills path with the siblings of a leaf, and then calls reveal. A cache that leads to the
// root can still have wrong nodes, so reveal is called only if the seed gives the cached node above
// the leaf.
func (l *loaded) open(leaf uint64, path []byte, reveal func(*worker) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tree
	if t == nil {
		return ErrZeroed
	}
	if last := uint64(t.lastLeaf()); leaf > last {
		return fmt.Errorf("%d is %w: its %s tree ends at %d", leaf, ErrRange, t.kind, last)
	}
	w, err := t.newWorker()
	if err != nil {
		return err
	}
	defer w.engine.Zero()
	if first := leaf >> t.cacheLevel << t.cacheLevel; l.lower.levels == nil || l.lower.firstLeaf != first {
		_, leaves := w.bottom(first, min(t.cacheLevel, t.realLevels), 0)
		lower := w.fold(first, 0, t.cacheLevel, leaves)
		node := int(leaf >> t.cacheLevel) //nolint:gosec // an index of the cache
		if !bytes.Equal(lower.top(), l.upper.levels[0][node*t.nodeLength:][:t.nodeLength]) {
			return fmt.Errorf("%w: node %d of the %s tree differs from the one that the seed gives",
				ErrCache, node, t.kind)
		}
		l.lower = lower
	}
	l.upper.appendSiblings(l.lower.appendSiblings(path[:0], leaf, t.nodeLength), leaf, t.nodeLength)
	return reveal(w)
}

func (l *loaded) zero() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tree != nil {
		l.tree.zero()
	}
	l.tree, l.upper, l.lower = nil, subtree{}, subtree{}
}
