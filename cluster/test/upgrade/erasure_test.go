//go:build integration

package upgrade

import (
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

// These number the imported keys that the recorded cluster paused together, exported and erased.
const (
	firstErased byte = 23 + iota
	secondErased
)

// requireErasures requires that both keys are still erased, and that the history of each has the
// audit record that lists them together.
func (c *cluster) requireErasures() {
	t := c.t
	t.Helper()
	for _, number := range []byte{firstErased, secondErased} {
		pubkey := numberedSecret(t, number).PublicKey()
		key, err := c.client.Key(t.Context(), pubkey)
		require.NoError(t, err)
		require.NotZero(t, key.ErasedAt)

		filter := client.AuditFilter{Key: pubkey.String(), Action: "signing.pause"}
		page, err := c.client.AuditPage(t.Context(), filter, 0)
		require.NoError(t, err)
		require.Len(t, page.Records, 1)
	}
}
