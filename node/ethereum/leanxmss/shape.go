package leanxmss

import "strings"

// Tree is one of the two trees of a key.
type Tree int

// The leaves of XMSS are one-time keys, and those of VRF commit to one secret for each slot.
const (
	XMSS Tree = iota
	VRF
)

// String returns "XMSS" or "VRF".
func (t Tree) String() string {
	if t == XMSS {
		return "XMSS"
	}
	return "VRF"
}

// CacheName returns the name of the tree's cache beside the keystore with this name.
func (t Tree) CacheName(keystore string) string {
	return strings.TrimSuffix(keystore, ".json") + "." + strings.ToLower(t.String()) + "cache"
}

// shape is what is known of a tree without its seed. Level 0 has the leaves.
type shape struct {
	kind Tree
	// realLevels is the height of the part that is not pruned: the tree has 2^realLevels leaves.
	realLevels int
	nodeLength int
	// cacheLevel is the default level of ERC-8519.
	cacheLevel int
	// unitLevel is the height of the subtree that a worker builds at a time.
	unitLevel int
}

// shape expects a valid size.
func (t Tree) shape(size Size) shape {
	if t == XMSS {
		const level = 13
		return shape{XMSS, size.XMSS, hashLength, level, min(level, size.XMSS)}
	}
	// Smaller units would leave states of a wide kernel without a batch of slots.
	const unitLevel = 16
	return shape{VRF, size.VRF, valueLength, (size.VRF + 1) / 2, min(unitLevel, size.VRF)}
}

func (s shape) lastLeaf() uint32 { return 1<<s.realLevels - 1 }

func (s shape) units() int { return 1 << (s.realLevels - s.unitLevel) }

// unitLength returns the number of bytes that each unit has in the cache.
func (s shape) unitLength() int { return s.nodeLength << max(0, s.unitLevel-s.cacheLevel) }

// unitWork returns the approximate number of permutations in a unit.
func (s shape) unitWork() uint64 {
	if s.kind == XMSS {
		return (secretBlocks + chains*chainSteps + leafBlocks + 1) << s.unitLevel
	}
	// A slot needs 0.3 permutations for its secret, and one each for its leaf and a node.
	return 23 << s.unitLevel / 10
}

func (s shape) work() uint64 { return s.unitWork() << (s.realLevels - s.unitLevel) }
