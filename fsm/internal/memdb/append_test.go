package memdb

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Keys are compared by words of 8 bytes that are padded with zeros.
func TestEntriesSortLikeTheirKeys(t *testing.T) {
	t.Parallel()
	key := rapid.Custom(func(t *rapid.T) []byte {
		return append(make([]byte, rapid.IntRange(0, 18).Draw(t, "zeros")),
			rapid.SliceOfN(rapid.ByteMax(2), 0, 2).Draw(t, "end")...)
	})
	rapid.Check(t, func(t *rapid.T) {
		var list []entry
		last := map[string]int{}
		for i, k := range rapid.SliceOfN(key, 0, 100).Draw(t, "keys") {
			list = append(list, entryOf(k, i))
			last[string(k)] = i
			require.Equal(t, bytes.Compare([]byte(list[0].key), k), max(-1, min(compare(&list[0], &list[i]), 1)))
		}
		got := sortEntries(list)
		require.Len(t, got, len(last))
		for i, k := range slices.Sorted(maps.Keys(last)) {
			require.Equal(t, last[k], got[i].row)
		}
	})
}
