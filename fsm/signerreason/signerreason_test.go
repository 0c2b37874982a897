package signerreason

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachCodeHasOneCompleteRow(t *testing.T) {
	t.Parallel()
	listed := make(map[Code]bool)
	for _, r := range All() {
		require.Regexp(t, `^[a-z-]+$`, r.Code)
		require.NotContains(t, listed, r.Code)
		require.NotEmpty(t, r.Meaning, r.Code)
		require.Equal(t, r.Class, r.Code.Class(), r.Code)
		listed[r.Code] = true
	}
}

func TestUnlistedCodeIsFinal(t *testing.T) {
	t.Parallel()
	require.Equal(t, Final, Code("of-a-later-version").Class())
	require.Equal(t, Final, Code("").Class())
}
