package funding

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestSignersPasswordFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	for _, clef := range []bool{false, true} {
		f := newFunding(t, strings.Replace(redirecttest.Gateway(t), "//", "//me:geheim-4711@", 1)+"/geheim-0815")
		f.isClef = clef
		_, err := sign(t.Context(), f, 0)
		require.ErrorIs(t, err, ErrUnavailable)
		require.ErrorContains(t, err, "redirects to")
		require.NotContains(t, err.Error(), "geheim")
	}
}
