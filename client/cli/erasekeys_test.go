package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
)

// withExportedKey returns a cluster with an imported key that was exported into a folder.
func withExportedKey(t *testing.T) (_ *clienttest.Cluster, key, folder string) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Beacon = &clienttest.BeaconNode{}
	secret := foreignKey(t, 1)
	cluster.ImportKeys(secret)
	key = secret.PublicKey().String()
	folder = t.TempDir()
	sh := at(cluster)
	require.Contains(t, sh.run(t, "keys", "erase", "--yes", "--keystores-opened", key).err, "only copy")
	sh.prints(t, "keys confirm-stopped --without-deposit "+key)
	sh.prints(t, "keys export --yes --layout teku --out "+folder+" "+key)
	return cluster, key, folder
}

func TestEraseNeedsBothConfirmations(t *testing.T) {
	t.Parallel()
	cluster, key, _ := withExportedKey(t)
	giveKeys(t, cluster, "web-0", 1)
	sh := at(cluster)
	for want, args := range map[string][]string{
		"repeat with --keystores-opened":  {},
		"confirm with --keystores-opened": {"--yes"},
		"not confirmed":                   {"--keystores-opened"},
		"derived from the seed":           {"--keystores-opened", "--yes", cluster.Key(0).PublicKey().String()},
	} {
		sh.stdin = strings.NewReader("yes\n")
		got := sh.run(t, append([]string{"keys", "erase", key}, args...)...)
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Regexp(t, want+".*nothing was erased", got.err)
	}
	require.NotContains(t, sh.prints(t, "keys list"), "erased")

	sh.stdin = strings.NewReader("erase\n")
	got := sh.run(t, "keys", "erase", "--keystores-opened", key)
	require.Zero(t, got.code, got.err)
	require.Equal(t, "1 key erased\n", got.out)
	require.Regexp(t, "(?s)older backups.*three weeks.*derived", got.err)
	require.Regexp(t, "(?s)secret +erased .*export +refused: the secret of this key was erased.*Secret erased",
		sh.prints(t, "keys show "+key))
}

func TestErasedKeyReturnsOnlyWithItsKeystore(t *testing.T) {
	t.Parallel()
	cluster, key, folder := withExportedKey(t)
	sh := at(cluster)
	var result struct {
		Erased    []wire.Key `json:"erased"`
		NotErased []string   `json:"notErased"`
	}
	printed := sh.prints(t, "keys erase --yes --keystores-opened -o json "+key)
	require.NoError(t, json.Unmarshal([]byte(printed), &result))
	require.NotZero(t, result.Erased[0].ErasedAt)
	require.True(t, result.Erased[0].Reimportable)
	require.NotEmpty(t, result.NotErased)

	for _, line := range []string{"keys export --yes --layout teku --out " + folder, "keys exit --yes"} {
		got := sh.run(t, strings.Fields(line+" "+key)...)
		require.Equal(t, ExitFailure, got.code, line)
		require.Contains(t, got.out+got.err, "was erased", line)
	}
	entries, err := keystore.Read(t.Context(), folder)
	require.NoError(t, err)
	require.Len(t, entries, 1, "the refused export has left the only keystore alone")

	sh.prints(t, "keys import "+folder)
	require.NotContains(t, sh.prints(t, "keys list"), "erased")
}

func TestEraseWaitsForAnExit(t *testing.T) {
	t.Parallel()
	cluster, key, _ := withExportedKey(t)
	sh := at(cluster)
	sh.prints(t, "keys exit --yes "+key)
	got := sh.run(t, "keys", "erase", "--yes", "--keystores-opened", key)
	require.Equal(t, ExitFailure, got.code, got.err)
	require.Contains(t, got.err, "is not on the chain yet")
}

func TestEraseSurvivesALostAnswer(t *testing.T) {
	t.Parallel()
	cluster, key, _ := withExportedKey(t)
	var lost atomic.Bool
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys/erase" || lost.Swap(true) {
			return false
		}
		cluster.Serve(node, httptest.NewRecorder(), r)
		clienttest.Problem(w, http.StatusBadGateway, "bad-gateway", "answer of a proxy")
		return true
	}
	require.Contains(t, at(cluster).prints(t, "keys erase --yes --keystores-opened "+key), "1 key erased")
}
