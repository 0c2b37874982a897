//go:build integration

package scenarios

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/keystore"
)

// Keystores from one cluster are imported into another. The keys are quarantined until an operator
// confirmation, and are then allocated with the same secrets.
func TestKeysAreImported(t *testing.T) {
	t.Parallel()
	old := launch(t, t.TempDir()).up()
	exported := filepath.Join(old.dir, "pods", "brought")
	_, err := old.keysteward("allocate", "--pod", "brought", "--keys", "3", "--out", exported, "--layout", "teku")
	require.NoError(t, err)
	keys, secrets := readPod(t, exported, 3)
	old.signal(syscall.SIGTERM)
	require.Zero(t, old.waitExit())

	l := launch(t, t.TempDir()).up()
	require.Eventually(t, func() bool { // once the deposit index is complete
		out, err := l.keysteward("keys", "import", exported, "--dry-run")
		return err == nil && strings.Contains(out, "3 keys without a deposit")
	}, time.Minute, 100*time.Millisecond)
	for _, want := range []string{"total: imported 3", "total: known 3"} { // it may be repeated
		out, err := l.keysteward("keys", "import", exported)
		require.NoError(t, err, out)
		require.Contains(t, out, want)
	}
	for _, key := range keys {
		k := get[wire.Key](t, l.leader().API+"/v1/keys/"+key, l.file().AdminTokenFile)
		require.Equal(t, wire.KeyStateResting, k.State)
	}
	// Their deposits are on another chain, so this cluster's verification reports a difference.
	chain := l.file().Chain
	out, err := l.keysteward("deposits", "verify", "--execution-rpc", chain.RPC,
		"--deposit-contract", chain.DepositContract, "--settle", "0s")
	require.Error(t, err)
	require.Contains(t, out, "not-on-chain")

	// Other pods do not get them, also after the leader is killed.
	require.NoError(t, syscall.Kill(l.leader().PID, syscall.SIGKILL))
	other := filepath.Join(l.dir, "pods", "other")
	_, err = l.keysteward("allocate", "--pod", "other", "--keys", "1", "--out", other,
		"--layout", string(keystore.Teku))
	require.NoError(t, err)
	otherKeys, _ := readPod(t, other, 1)
	require.NotContains(t, keys, otherKeys[0])

	_, err = l.keysteward("keys", "confirm-stopped", "--all-imported")
	require.NoError(t, err)
	waiting := get[wire.Key](t, l.leader().API+"/v1/keys/"+keys[0], l.file().AdminTokenFile)
	require.True(t, waiting.NoDeposit)
	require.Equal(t, wire.KeyStateResting, waiting.State)
	_, err = l.keysteward("keys", "confirm-stopped", "--all-imported", "--without-deposit")
	require.NoError(t, err)
	again := filepath.Join(l.dir, "pods", "again")
	_, err = l.keysteward("allocate", "--pod", "again", "--keys", "3", "--out", again, "--layout", "lighthouse")
	require.NoError(t, err)
	have, haveSecrets := readPod(t, again, 3)
	require.ElementsMatch(t, keys, have)
	require.ElementsMatch(t, secrets, haveSecrets)
	requireDepositedOnce(t, chain, otherKeys)
}
