package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/keys"
	"github.com/keysteward/keysteward/client/clienttest"
)

// staking has a key whose validator is active.
func staking(t *testing.T) (cluster *clienttest.Cluster, key string) {
	t.Helper()
	cluster = clienttest.Start(t, 3)
	cluster.Beacon = &clienttest.BeaconNode{}
	cluster.RaiseFeatureLevel()
	giveKeys(t, cluster, "web-0", 1)
	return cluster, cluster.Key(0).PublicKey().String()
}

func TestKeysExit(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	sh := at(cluster)
	for answer, want := range map[string]string{"": "repeat with --yes", "yes\n": "not confirmed: nothing was signed", "\n": "not confirmed"} {
		sh.stdin = strings.NewReader(answer)
		got := sh.run(t, "keys", "exit", key)
		require.Equal(t, ExitFailure, got.code, answer)
		require.Contains(t, got.err, want)
		require.Regexp(t, key+` +7 +active_ongoing +32.012345678 ETH +from 20`, got.err)
		require.Contains(t, got.err, "cannot be undone")
	}
	require.Empty(t, cluster.Beacon.Submitted())

	sh.stdin = strings.NewReader("exit\n")
	got := sh.run(t, "keys", "exit", key)
	require.Zero(t, got.code, got.err)
	require.Equal(t, "exit of validator 7 ("+key+") submitted\n", got.out)
	require.Len(t, cluster.Beacon.Submitted(), 1)

	got = sh.run(t, "keys", "exit", key, "--yes")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "already exits")
	require.Contains(t, got.err, "1 of 1 validator cannot exit now")
	require.Len(t, cluster.Beacon.Submitted(), 1)
}

func TestKeysExitPrintsTheSignedMessage(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	got := at(cluster).run(t, "keys", "exit", key, "--print", "--yes")
	require.Zero(t, got.code, got.err)
	require.Empty(t, cluster.Beacon.Submitted())
	var signed keys.SignedExit
	require.NoError(t, json.Unmarshal([]byte(got.out), &signed))
	require.Equal(t, int64(7), signed.Message.ValidatorIndex)
	require.Contains(t, got.out, `"validator_index":"7"`, "numbers are strings")

	cluster = clienttest.Start(t, 1)
	cluster.RaiseFeatureLevel()
	giveKeys(t, cluster, "web-0", 1)
	got = at(cluster).run(t, "keys", "exit", key, "--yes")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "409 no-beacon-node")
	got = at(cluster).run(t, "keys", "exit", key, "--yes", "--print", "--validator-index", "0", "--capella-fork-version", "0x03000001")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "its status is unknown")
	require.Contains(t, got.out, `"validator_index":"0"`)
}

func TestKeysExitChecksArgumentsFirst(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	key := "0x" + zeros(96)
	for _, args := range [][]string{
		{},
		{"0x12"},
		{key, "--validator-index", "1"},
		{key, "0x" + zeros(95) + "1", "--print", "--validator-index", "1"},
		{key, "--print", "--validator-index", "-1"},
	} {
		got := at(cluster).run(t, append([]string{"keys", "exit"}, args...)...)
		require.Equal(t, ExitUsage, got.code, "%v: %s", args, got.err)
	}
	require.Empty(t, cluster.Requests())
}
