//go:build integration

package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the numbers of the imported keys that the recorded cluster blocked between its first
// backup and the restore of it.
const (
	retiredAfterBackup byte = 11 + iota
	exportedAfterBackup
	importedAfterBackup
	importedAndExportedAfterBackup
)

// numberedSecret returns the secret key whose value is the number.
func numberedSecret(t *testing.T, number byte) *validator.SecretKey {
	t.Helper()
	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), number))
	require.NoError(t, err)
	return secret
}

// requireCarriedBlocks requires that the keys which a restore of the released version kept blocked
// are still out of use.
func (c *cluster) requireCarriedBlocks() {
	t := c.t
	t.Helper()
	for _, number := range []byte{retiredAfterBackup, exportedAfterBackup} {
		key, err := c.client.Key(t.Context(), numberedSecret(t, number).PublicKey())
		require.NoError(t, err)
		require.False(t, key.Uses.Signer.Allowed, "key %d", number)
		require.False(t, key.Uses.Keystore.Allowed, "key %d", number)
	}
	for _, number := range []byte{retiredAfterBackup, importedAfterBackup, importedAndExportedAfterBackup} {
		targets := wire.PauseTargets{Pubkeys: []string{numberedSecret(t, number).PublicKey().String()}}
		_, err := c.client.Resume(t.Context(), wire.ResumeRequest{Targets: targets})
		require.ErrorContains(t, err, "confirm", "key %d", number)
	}
}

// requireHeldPayments requires that the hold which a restore of the released version left still
// stops the funding account.
func (c *cluster) requireHeldPayments() {
	c.t.Helper()
	restore, err := c.client.Restore(c.t.Context())
	require.NoError(c.t, err)
	require.False(c.t, restore.Open)
	require.NotEmpty(c.t, restore.HoldReasons)
	require.True(c.t, restore.DepositsStopped)
}
