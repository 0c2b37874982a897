package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAllocateNamesSettingsThatThePoolNoLongerHas(t *testing.T) {
	t.Parallel()
	for _, layout := range []string{"lighthouse", "nimbus", "teku", "prysm", "lodestar"} {
		for _, flag := range []string{"--remote-signer=false", "--remote-signer"} {
			t.Run(layout+flag, func(t *testing.T) {
				t.Parallel()
				cluster, sh := withPool(t)
				paidKeys(t, cluster, 1)
				dir := t.TempDir()
				warnings := func() string {
					got := sh.run(t, allocateArgs(dir, "a", "1", layout, "--pool=acme", "--quiet", flag)...)
					require.Zero(t, got.code, got.err)
					return got.err
				}
				require.Empty(t, warnings())
				sh.prints(t, applyPool(t, "gasLimit: 45000000", ""))
				require.Regexp(t, `^warning: pool acme has no gasLimit, but the client's files have 45000000: .*\n$`, warnings())
				sh.prints(t, applyPool(t, `feeRecipient: "`+fees+`"`, ""))
				require.Regexp(t, `^warning: pool acme has no feeRecipient, but the client's files have `+fees+`: .*\n$`, warnings())
			})
		}
	}
}

func TestAllocateWarnsUntilTheKeptSettingIsRemoved(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	paidKeys(t, cluster, 1)
	sh.prints(t, applyPool(t, "gasLimit: 45000000", ""))
	dir := t.TempDir()
	args := allocateArgs(dir, "a", "1", "lodestar", "--pool=acme", "--quiet")
	require.Empty(t, sh.run(t, args...).err)
	path := filepath.Join(dir, "proposer.yaml")
	require.NoError(t, os.WriteFile(path, []byte("\ufeffdefaultGasLimit: 50000000 # mine\r\n"), 0o600))
	for range 2 {
		require.Contains(t, sh.run(t, args...).err, "have 50000000: unless you want that, remove defaultGasLimit in "+path)
	}
	require.NoError(t, os.WriteFile(path, []byte("defaultGasLimit:\n"), 0o600))
	require.Empty(t, sh.run(t, args...).err)
}
