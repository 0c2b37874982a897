package memdb

// buildTree builds a tree from sorted entries with unique keys. That is much faster than inserting
// them. The nodes are nearly full, so the tree also needs only half the memory.
func buildTree(entries []entry) *tree {
	t := &tree{size: len(entries), own: &owner{}}
	if t.size == 0 {
		return t
	}
	// capacity is the maximum number of entries in a tree of the current height.
	capacity := maxEntries
	for capacity < t.size {
		capacity = (capacity+1)*(maxEntries+1) - 1
	}
	t.root = buildNode(t.own, entries, capacity)
	return t
}

// buildNode builds a subtree from sorted entries. The argument capacity is the maximum number of
// entries in a subtree of the desired height.
func buildNode(own *owner, entries []entry, capacity int) *node {
	n := &node{own: own}
	if capacity == maxEntries {
		n.entries = append(n.entries, entries...)
		return n
	}
	childCapacity := (capacity+1)/(maxEntries+1) - 1
	parts := (len(entries) + 1 + childCapacity) / (childCapacity + 1)
	n.entriesBelow = len(entries) - (parts - 1)
	n.entries = make([]entry, 0, parts-1)
	n.children = make([]*node, 0, parts)
	for left := parts; left > 0; left-- {
		size := (len(entries)+1)/left - 1
		n.children = append(n.children, buildNode(own, entries[:size], childCapacity))
		if left > 1 {
			n.entries = append(n.entries, entries[size])
			entries = entries[size+1:]
		}
	}
	return n
}
