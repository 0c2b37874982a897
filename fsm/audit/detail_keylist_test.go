package audit

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestKeyListsNameEachKeyOnce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		ordinals := rapid.SliceOf(rapid.Uint32Range(1, 120)).Draw(t, "ordinals")
		limit := rapid.IntRange(20, 200).Draw(t, "limit")
		var named []uint32
		for ending, count := range SplitKeyList(ordinals, limit) {
			require.LessOrEqual(t, len(ending), limit)
			rest, list := CutKeyList(ActionGrant, "some keys"+ending)
			require.Equal(t, "some keys", rest)
			before := len(named)
			for ordinal := range uint32(130) {
				if list.Has(ordinal) {
					named = append(named, ordinal)
				}
			}
			require.Len(t, named, before+count)
		}
		require.Equal(t, slices.Compact(slices.Sorted(slices.Values(ordinals))), named)
	})
}

func TestTextCannotPoseAsKeysOrHolder(t *testing.T) {
	t.Parallel()
	_, list := CutKeyList(ActionRetire, "operator: x; ordinals 1-9")
	require.Empty(t, list)
	want := Holder{UID: "u", Fence: 7, Remote: true}
	got, ok := ParseHolder("KIND_CALLER by x, UID other, fence 1" + want.String())
	require.True(t, ok)
	require.Equal(t, want, got)
}
