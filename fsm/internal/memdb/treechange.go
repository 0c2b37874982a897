package memdb

import "slices"

// ReplaceOrInsert adds an entry, or replaces and returns the one with the same key.
func (t *tree) ReplaceOrInsert(e entry) entry {
	if t.root == nil {
		t.root = &node{own: t.own}
	}
	t.root = t.root.mutableFor(t.own)
	if len(t.root.entries) == maxEntries {
		middle, right := t.root.split()
		t.root = &node{
			own:      t.own,
			entries:  append(make([]entry, 0, maxEntries), middle),
			children: append(make([]*node, 0, maxEntries+1), t.root, right),
		}
		t.root.recount()
	}
	old, replaced := t.root.insert(e)
	if !replaced {
		t.size++
	}
	return old
}

// split keeps the lower half of a full node, and returns the middle entry and a node with the upper
// half.
func (n *node) split() (entry, *node) {
	const at = maxEntries / 2
	middle := n.ownEntries().entries[at]
	right := &node{own: n.own, entries: append(make([]entry, 0, maxEntries), n.entries[at+1:]...)}
	clear(n.entries[at:])
	n.entries = n.entries[:at]
	if len(n.children) > 0 {
		right.children = append(make([]*node, 0, maxEntries+1), n.children[at+1:]...)
		clear(n.children[at+1:])
		n.children = n.children[:at+1]
		n.recount()
		right.recount()
	}
	return middle, right
}

// insert adds an entry below a node that is not full.
func (n *node) insert(e entry) (old entry, replaced bool) {
	for {
		at, found := n.find(&e)
		if found {
			n.ownEntries()
			old = n.entries[at]
			n.entries[at] = e
			return old, true
		}
		if len(n.children) == 0 {
			n.entries = slices.Insert(n.ownEntries().entries, at, e)
			return entry{}, false
		}
		if c := n.mutableChild(at); len(c.entries) == maxEntries {
			middle, right := c.split()
			n.entries = slices.Insert(n.ownEntries().entries, at, middle)
			n.children = slices.Insert(n.children, at+1, right)
			n.entriesBelow--
			// The split has moved entries, so the node must be searched again.
			continue
		}
		old, replaced = n.children[at].insert(e)
		if !replaced {
			n.entriesBelow++
		}
		return old, replaced
	}
}

// Delete removes the entry with this key and returns it.
func (t *tree) Delete(e entry) (entry, bool) {
	if t.root == nil {
		return entry{}, false
	}
	t.root = t.root.mutableFor(t.own)
	out, found := t.root.remove(&e)
	if found {
		t.size--
	}
	switch {
	case len(t.root.entries) > 0:
	case len(t.root.children) > 0:
		t.root = t.root.children[0]
	default:
		t.root = nil
	}
	return out, found
}

// remove removes the entry e from the subtree, or the last entry if e is nil. The node must be the
// root, or have more than minEntries entries.
func (n *node) remove(e *entry) (entry, bool) {
	for {
		at := len(n.entries)
		found := false
		if e != nil {
			at, found = n.find(e)
		}
		switch {
		case len(n.children) == 0:
			if e == nil {
				at--
			} else if !found {
				return entry{}, false
			}
			out := n.ownEntries().entries[at]
			n.entries = slices.Delete(n.entries, at, at+1)
			return out, true
		case len(n.children[at].entries) <= minEntries:
			// Growing the child may move the entry, so the loop searches the node again.
			n.growChild(at)
		case found:
			out := n.ownEntries().entries[at]
			// The entry's predecessor takes its place.
			n.entries[at], _ = n.mutableChild(at).remove(nil)
			n.entriesBelow--
			return out, true
		default:
			out, removed := n.mutableChild(at).remove(e)
			if removed {
				n.entriesBelow--
			}
			return out, removed
		}
	}
}

// growChild gives a child one more entry from a neighboring child, or merges the two if the
// neighbor has none to spare.
func (n *node) growChild(at int) {
	n.ownEntries()
	switch {
	case at > 0 && len(n.children[at-1].entries) > minEntries:
		left := n.mutableChild(at - 1).ownEntries()
		c := n.mutableChild(at).ownEntries()
		last := len(left.entries) - 1
		c.entries = slices.Insert(c.entries, 0, n.entries[at-1])
		n.entries[at-1] = left.entries[last]
		left.entries = slices.Delete(left.entries, last, last+1)
		if len(left.children) > 0 {
			c.children = slices.Insert(c.children, 0, left.children[last+1])
			left.children = slices.Delete(left.children, last+1, last+2)
			left.recount()
			c.recount()
		}
	case at < len(n.entries) && len(n.children[at+1].entries) > minEntries:
		c := n.mutableChild(at).ownEntries()
		right := n.mutableChild(at + 1).ownEntries()
		c.entries = append(c.entries, n.entries[at])
		n.entries[at] = right.entries[0]
		right.entries = slices.Delete(right.entries, 0, 1)
		if len(right.children) > 0 {
			c.children = append(c.children, right.children[0])
			right.children = slices.Delete(right.children, 0, 1)
			c.recount()
			right.recount()
		}
	default:
		if at == len(n.entries) {
			at--
		}
		c := n.mutableChild(at).ownEntries()
		right := n.children[at+1]
		c.entries = append(append(c.entries, n.entries[at]), right.entries...)
		c.children = append(c.children, right.children...)
		n.entries = slices.Delete(n.entries, at, at+1)
		n.children = slices.Delete(n.children, at+1, at+2)
		c.recount()
		n.entriesBelow++
	}
}
