package memdb

import (
	"cmp"
	"encoding/binary"
	"unsafe"
)

// entry is a row in an index.
type entry struct {
	// head is the first eight bytes of the key. Most comparisons need no more, which saves a memory
	// access.
	head uint64
	// key points to the bytes that the [Indexer] returned, without copying them. That is safe
	// because they never change. It is a string because a slice also stores a capacity, which would
	// make each entry a fifth larger.
	key string
	row any
}

func entryOf(key []byte, row any) entry {
	text := unsafe.String(unsafe.SliceData(key), len(key)) //nolint:gosec // see entry.key
	return entry{head: headOf(text), key: text, row: row}
}

// headOf returns the first eight bytes, padded with zeros, as a number that sorts like them.
func headOf(key string) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64([]byte(key[:8]))
	}
	var head [8]byte
	copy(head[:], key)
	return binary.BigEndian.Uint64(head[:])
}

func compare(a, b *entry) int {
	switch {
	case a.head < b.head:
		return -1
	case a.head > b.head:
		return 1
	case len(a.key) <= 8 && len(b.key) <= 8:
		return len(a.key) - len(b.key)
	}
	return cmp.Compare(a.key, b.key)
}

// tree is one index. It is a B-tree that copies shared nodes before it changes them, so a tree that
// readers can see never changes.
type tree struct {
	root *node
	size int
	own  *owner
}

// owner identifies the tree that may change a node in place. The struct has a field because
// pointers to distinct zero-size values may compare equal.
type owner struct{ _ byte }

// node is a B-tree node with sorted entries. In an inner node, child n has the entries that sort
// before entry n. The last child has the entries that sort after the node's last entry.
type node struct {
	own      *owner
	entries  []entry
	children []*node
	// shared is set while another node uses the same slice of entries (see [node.ownEntries]).
	shared bool
	// entriesBelow is the number of entries in the subtrees of the children.
	entriesBelow int
}

// These constants limit the entries in a node. Only the root can have fewer than the minimum. Small
// nodes keep copies cheap.
const (
	maxEntries = 31
	minEntries = maxEntries / 2
)

func newTree() *tree { return &tree{own: &owner{}} }

// Clone returns an independent tree with the same entries.
func (t *tree) Clone() *tree {
	// The original gets a new owner too, because neither tree may change the nodes that they now
	// share.
	t.own = &owner{}
	return &tree{root: t.root, size: t.size, own: &owner{}}
}

// Len returns the number of entries.
func (t *tree) Len() int { return t.size }

// find returns the position of the first entry that is not less than e, and whether it has the same
// key.
func (n *node) find(e *entry) (int, bool) {
	low := 0
	high := len(n.entries)
	for low < high {
		middle := int(uint(low+high) >> 1)
		switch c := compare(&n.entries[middle], e); {
		case c < 0:
			low = middle + 1
		case c > 0:
			high = middle
		default:
			return middle, true
		}
	}
	return low, false
}

// Get returns the entry with this key.
func (t *tree) Get(e entry) (entry, bool) {
	for n := t.root; n != nil; {
		at, found := n.find(&e)
		if found {
			return n.entries[at], true
		}
		if len(n.children) == 0 {
			break
		}
		n = n.children[at]
	}
	return entry{}, false
}

// Min returns the first entry.
func (t *tree) Min() (entry, bool) {
	if t.size == 0 {
		return entry{}, false
	}
	n := t.root
	for len(n.children) > 0 {
		n = n.children[0]
	}
	return n.entries[0], true
}

// AscendGreaterOrEqual calls yield for the entries that are not less than from, in order, until it
// returns false.
func (t *tree) AscendGreaterOrEqual(from entry, yield func(entry) bool) {
	if t.root != nil {
		t.root.ascend(&from, yield)
	}
}

// ascend yields the entries of the subtree that are not less than from, or all entries if from is
// nil. It reports whether to continue.
func (n *node) ascend(from *entry, yield func(entry) bool) bool {
	at := 0
	found := false
	if from != nil {
		at, found = n.find(from)
	}
	if found {
		from = nil
	}
	for ; at < len(n.entries); at++ {
		if len(n.children) > 0 && !found && !n.children[at].ascend(from, yield) {
			return false
		}
		if !yield(n.entries[at]) {
			return false
		}
		from = nil
		found = false
	}
	return len(n.children) == 0 || n.children[at].ascend(from, yield)
}

// mutableFor returns a node that the given owner may change: n itself, or a copy if another tree
// owns n. The copy shares n's entries, because most changes of an inner node only replace a child.
func (n *node) mutableFor(own *owner) *node {
	if n.own == own {
		return n
	}
	c := &node{own: own, entries: n.entries, shared: true, entriesBelow: n.entriesBelow}
	if len(n.children) > 0 {
		c.children = make([]*node, len(n.children), maxEntries+1)
		copy(c.children, n.children)
	}
	return c
}

// ownEntries gives the node its own copy of the entries. It must be called before the entries are
// changed.
func (n *node) ownEntries() *node {
	if n.shared {
		entries := make([]entry, len(n.entries), min(2*len(n.entries)+1, maxEntries))
		copy(entries, n.entries)
		n.entries = entries
		n.shared = false
	}
	return n
}

// mutableChild returns a child that may be changed.
func (n *node) mutableChild(at int) *node {
	n.children[at] = n.children[at].mutableFor(n.own)
	return n.children[at]
}
