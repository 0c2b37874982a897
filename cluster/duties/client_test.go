package duties

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestTokenFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	c := New([]string{redirecttest.Gateway(t)}, "default/a/uid", "token", nil)
	defer c.Close()
	_, err := c.Sign(t.Context(), "0xab", []byte("{}"))
	require.Error(t, err)
}
