package memdb

import "sort"

// Count returns the number of rows of an index whose keys begin with a prefix from first to last,
// inclusive. It takes logarithmic time, however many rows it counts.
func (t *Txn) Count(tableName, index string, first, last []byte) (int, error) {
	rows, _, err := t.index(tableName, index)
	if err != nil {
		return 0, err
	}
	return rows.count(string(first), string(last)), nil
}

func (t *tree) count(first, last string) int {
	begin := t.rank(func(key string) bool { return key >= first })
	end := t.rank(func(key string) bool { return key[:min(len(key), len(last))] > last })
	return max(0, end-begin)
}

// rank returns the number of entries before the first entry for whose key reached returns true.
func (t *tree) rank(reached func(key string) bool) (before int) {
	for n := t.root; n != nil; {
		at := sort.Search(len(n.entries), func(i int) bool { return reached(n.entries[i].key) })
		before += at
		if len(n.children) == 0 {
			break
		}
		before += entriesIn(n.children[:at])
		n = n.children[at]
	}
	return before
}

func entriesIn(subtrees []*node) (sum int) {
	for _, n := range subtrees {
		sum += len(n.entries) + n.entriesBelow
	}
	return sum
}

// recount must be called after a node has gained or lost children.
func (n *node) recount() { n.entriesBelow = entriesIn(n.children) }
