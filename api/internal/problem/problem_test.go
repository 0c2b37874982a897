package problem

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryKindHasStatusAndTitle(t *testing.T) {
	t.Parallel()
	for _, k := range All {
		require.GreaterOrEqual(t, k.Status, 300, k)
		require.NotEmpty(t, k.title, k)
	}
}

func TestFieldNameIsNotUsedAsAFormatString(t *testing.T) {
	t.Parallel()
	p := BadField("100%s", "given %d times", 2)
	require.Equal(t, "100%s: given 2 times", p.Detail)
	require.Equal(t, "100%s", p.Field)
}
