package memdb

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func numbered(n int) entry { return entryOf(binary.BigEndian.AppendUint64(nil, uint64(n)), n) }

// listed returns the rows of a tree, and fails if it is no valid B-tree.
func listed(t rapid.TB, tr *tree) []int {
	t.Helper()
	var list []int
	tr.AscendGreaterOrEqual(entry{}, func(e entry) bool {
		list = append(list, e.row.(int))
		return true
	})
	require.Len(t, list, tr.Len())
	require.True(t, slices.IsSorted(list))
	if tr.root != nil {
		depth(t, tr.root, true)
	}
	return list
}

// depth returns the distance from a node to its leaves, which must be the same for all.
func depth(t rapid.TB, n *node, root bool) int {
	t.Helper()
	require.LessOrEqual(t, len(n.entries), maxEntries)
	require.GreaterOrEqual(t, len(n.entries), leastOf(root))
	require.Equal(t, entriesIn(n.children), n.entriesBelow)
	if len(n.children) == 0 {
		return 0
	}
	require.Len(t, n.children, len(n.entries)+1)
	d := depth(t, n.children[0], false)
	for _, c := range n.children[1:] {
		require.Equal(t, d, depth(t, c, false))
	}
	return d + 1
}

func leastOf(root bool) int {
	if root {
		return 1
	}
	return minEntries
}

// TestTreeIsBuilt builds trees of all sizes around the limits of nodes.
func TestTreeIsBuilt(t *testing.T) {
	t.Parallel()
	for _, size := range []int{
		0, 1, 15, 16, 30, 31, 32, 33, 62, 63, 64, 991, 1022, 1023, 1024, 1025, 2047, 2048, 32766,
		32767, 32768, 32769, 40000,
	} {
		var entries []entry
		var want []int
		for i := range size {
			entries = append(entries, numbered(i))
			want = append(want, i)
		}
		require.Equal(t, want, listed(t, buildTree(entries)), "%d entries", size)
	}
}

// TestTreeAndItsClonesMatchSets changes trees at random, and compares them and all their clones
// with sets.
func TestTreeAndItsClonesMatchSets(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		const most = 4000
		size := rapid.IntRange(0, most).Draw(t, "size")
		step := rapid.IntRange(1, 3).Draw(t, "step")
		want := map[int]bool{}
		var entries []entry
		for i := range size {
			entries = append(entries, numbered(i*step))
			want[i*step] = true
		}
		tr := buildTree(entries)
		if rapid.Bool().Draw(t, "grow") {
			tr = newTree()
			for _, i := range rapid.Permutation(entries).Draw(t, "order") {
				tr.ReplaceOrInsert(i)
			}
		}
		earlier := map[*tree][]int{}
		for round := range rapid.IntRange(0, 20).Draw(t, "rounds") {
			if round == 0 || rapid.Bool().Draw(t, "clone") {
				earlier[tr] = listed(t, tr)
				tr = tr.Clone()
			}
			from := rapid.IntRange(0, most*step).Draw(t, "from")
			several := rapid.IntRange(1, 300).Draw(t, "several")
			add := rapid.Bool().Draw(t, "add")
			for i := from; i < from+several; i++ {
				if add {
					tr.ReplaceOrInsert(numbered(i))
					want[i] = true
					continue
				}
				_, found := tr.Delete(numbered(i))
				require.Equal(t, want[i], found)
				delete(want, i)
			}
		}
		list := listed(t, tr)
		require.Len(t, list, len(want))
		for _, i := range list {
			e, found := tr.Get(numbered(i))
			require.True(t, found && want[i] && e.row == i)
		}
		checkEnds(t, tr, list)
		for before, kept := range earlier {
			require.Equal(t, kept, listed(t, before))
		}
	})
}

func checkEnds(t *rapid.T, tr *tree, list []int) {
	low, ok := tr.Min()
	high, _ := tr.Max()
	require.Equal(t, len(list) > 0, ok)
	if !ok {
		return
	}
	require.Equal(t, list[0], low.row)
	require.Equal(t, list[len(list)-1], high.row)
	from := rapid.IntRange(0, high.row.(int)+1).Draw(t, "from")
	var behind []int
	tr.AscendGreaterOrEqual(numbered(from), func(e entry) bool {
		behind = append(behind, e.row.(int))
		return len(behind) < 100
	})
	at, _ := slices.BinarySearch(list, from)
	require.Equal(t, append([]int{}, list[at:min(at+100, len(list))]...), append([]int{}, behind...))

	// Without its last byte, a key is the prefix of 256 numbers.
	to := rapid.IntRange(0, high.row.(int)+256).Draw(t, "to")
	end, _ := slices.BinarySearch(list, (to/256+1)*256)
	require.Equal(t, max(0, end-at), tr.count(numbered(from).key, numbered(to).key[:7]))
	require.Len(t, list, tr.count("", ""))
}

// Replacing a row of an inner node must not change the entries that it shares with a clone.
func TestClonesKeepReplacedRows(t *testing.T) {
	t.Parallel()
	var entries []entry
	for i := range 2000 {
		entries = append(entries, numbered(i))
	}
	before := buildTree(entries)
	for _, e := range entries {
		replaced := e
		replaced.row = -1
		before.Clone().ReplaceOrInsert(replaced)
		kept, _ := before.Get(e)
		require.Equal(t, e.row, kept.row)
	}
}

// Max returns the last entry.
func (t *tree) Max() (entry, bool) {
	if t.size == 0 {
		return entry{}, false
	}
	n := t.root
	for len(n.children) > 0 {
		n = n.children[len(n.children)-1]
	}
	return n.entries[len(n.entries)-1], true
}
