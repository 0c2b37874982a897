//go:build integration && record

package upgrade

import (
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// eraseKeys leaves two erased keys, audit records that list both, and an auditor's token.
func (r *recording) eraseKeys() {
	t := r.t
	t.Helper()
	keys := []validator.PublicKey{r.importFree(firstErased), r.importFree(secondErased)}
	r.must("pause", keys[0].String(), keys[1].String(), "--reason", "for the test data")
	r.must("resume", keys[0].String(), keys[1].String())
	var exports []string
	for _, pubkey := range keys {
		r.export(pubkey.String())
		key, err := r.client.Key(t.Context(), pubkey)
		require.NoError(t, err)
		exports = append(exports, key.RetiredDetail)
	}
	_, err := r.client.EraseKeys(t.Context(), keys, exports)
	require.NoError(t, err)
	r.must("tokens", "create", "auditor", "--role", "auditor", "--expires-in", "36500d")
}
