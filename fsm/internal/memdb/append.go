package memdb

import (
	"cmp"
	"slices"
)

// pendingRows has rows that were appended to a table and are not in its indexes yet.
type pendingRows struct {
	indexes []appendList
	// unsorted says for each index whether its entries arrived out of order.
	unsorted []bool
}

// appendList is a list of entries that grows in chunks, so that existing entries are never copied.
type appendList struct {
	full [][]entry
	list []entry
}

// appendListEntries is the maximum number of entries in one chunk.
const appendListEntries = 4096

func (p *appendList) add(e entry) {
	if len(p.list) == cap(p.list) && len(p.list) > 0 {
		p.full = append(p.full, p.list)
		p.list = make([]entry, 0, min(2*cap(p.list), appendListEntries))
	}
	p.list = append(p.list, e)
}

func (p *appendList) last() *entry {
	if len(p.list) == 0 {
		return nil
	}
	return &p.list[len(p.list)-1]
}

func (p *appendList) all() []entry {
	if len(p.full) == 0 {
		return p.list
	}
	return slices.Concat(append(p.full, p.list)...)
}

// Append adds a row to a table. It is meant for bulk loading an empty table in the order of the
// rows' IDs. It is then faster than [Txn.Insert], because it defers indexing: the indexes are built
// in one pass when the table is next used for anything but Append. Rows that arrive out of order
// are inserted one by one.
func (t *Txn) Append(tableName string, row any) error {
	c, err := t.changeUnindexed(tableName)
	if err != nil {
		return err
	}
	s := c.table.layout
	if c.table.indexes[0].Len() > 0 {
		return t.Insert(tableName, row)
	}
	id, _, err := s.indexes[0].key(s.name, row)
	if err != nil {
		return err
	}
	if c.pending == nil {
		c.pending = &pendingRows{indexes: make([]appendList, len(s.indexes)), unsorted: make([]bool, len(s.indexes))}
	}
	first := entryOf(id, row)
	if last := c.pending.indexes[0].last(); last != nil && compare(last, &first) >= 0 {
		return t.Insert(tableName, row)
	}
	// This array stays on the stack.
	var keys [16]entry
	all := append(keys[:0], first)
	for _, x := range s.indexes[1:] {
		key, in, err := x.key(s.name, row)
		if err != nil {
			return err
		}
		e := entry{}
		if in {
			e = entryOf(key, row)
		}
		all = append(all, e)
	}
	c.pending.add(all)
	t.markRowChanged(c, id)
	return nil
}

// add adds one entry to each index. An entry with a nil row means that this index omits the row, so
// it is skipped.
func (p *pendingRows) add(all []entry) {
	for n := range all {
		if all[n].row == nil {
			continue
		}
		if last := p.indexes[n].last(); last != nil && compare(last, &all[n]) >= 0 {
			p.unsorted[n] = true
		}
		p.indexes[n].add(all[n])
	}
}

// indexPending builds the indexes of the appended rows.
func (c *tableChange) indexPending() {
	if c.pending == nil {
		return
	}
	p := c.pending
	c.pending = nil
	for n := range p.indexes {
		list := p.indexes[n].all()
		p.indexes[n] = appendList{}
		if p.unsorted[n] {
			list = sortEntries(list)
		}
		c.table.indexes[n] = buildTree(list)
		c.own[n] = true
	}
}

// sortEntries sorts entries by key, and keeps only the last of those with equal keys. It sorts
// copies of the first 16 bytes of each key, which saves two cache misses in each comparison.
func sortEntries(list []entry) []entry {
	type sortKey struct {
		head, next uint64
		at         int
	}
	keys := make([]sortKey, len(list))
	for i, e := range list {
		keys[i] = sortKey{e.head, headOf(e.key[min(8, len(e.key)):]), i}
	}
	byKey := func(a, b sortKey) int {
		if c := cmp.Or(cmp.Compare(a.head, b.head), cmp.Compare(a.next, b.next)); c != 0 {
			return c
		}
		return compare(&list[a.at], &list[b.at])
	}
	slices.SortFunc(keys, func(a, b sortKey) int { return cmp.Or(byKey(a, b), a.at-b.at) })
	result := make([]entry, 0, len(list))
	for i, k := range keys {
		if i == len(keys)-1 || byKey(k, keys[i+1]) != 0 {
			result = append(result, list[k.at])
		}
	}
	return result
}
