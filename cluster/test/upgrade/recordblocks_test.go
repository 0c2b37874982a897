//go:build integration && record

package upgrade

import (
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// blockedPool keeps these keys from the pods of other pools.
const blockedPool = "blocked"

// restoreOverBlocks blocks keys and revokes grants after a backup, and restores that backup. It
// comes before the recorded backup, which therefore has the disputes, and the pauses that stand in
// for the blocks.
func (r *recording) restoreOverBlocks() {
	t := r.t
	t.Helper()
	r.putPool(blockedPool, externalPool())
	r.importFree(retiredAfterBackup)
	r.importFree(exportedAfterBackup)
	revoke := r.grant()
	file := filepath.Join(t.TempDir(), backupFile)
	r.must("backup", "--output", file)

	_, err := r.client.RetireKey(t.Context(), numberedSecret(t, retiredAfterBackup).PublicKey(),
		"for the test data", true)
	require.NoError(t, err)
	r.export(numberedSecret(t, exportedAfterBackup).PublicKey().String())
	r.export(r.importFree(importedAndExportedAfterBackup).String())
	r.importKey(importedAfterBackup)
	revoke()
	r.must("restore", file, "--force-older", "--yes")
	r.confirmRestore("--keep-fee-recipients")
}

func (r *recording) importKey(number byte) validator.PublicKey {
	r.t.Helper()
	secret := numberedSecret(r.t, number)
	pubkey := secret.PublicKey()
	_, err := r.client.Pool(blockedPool).ImportKeys(r.t.Context(), []*validator.SecretKey{secret}, nil)
	require.NoError(r.t, err)
	return pubkey
}

// importFree imports a key and ends its quarantine.
func (r *recording) importFree(number byte) validator.PublicKey {
	r.t.Helper()
	pubkey := r.importKey(number)
	r.must("keys", "confirm-stopped", pubkey.String(), "--without-deposit")
	r.awaitState(pubkey.String(), wire.KeyStateFree)
	return pubkey
}
