package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/transfer"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
)

// withFreeKey returns a cluster and a key that a pod has released.
func withFreeKey(t *testing.T) (*clienttest.Cluster, string) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	giveKeys(t, cluster, "web-0", 1)
	require.Zero(t, at(cluster).run(t, "release", "--pod", "web-0", "--pod-uid", "uid").code)
	return cluster, cluster.Key(0).PublicKey().String()
}

func TestExportWritesKeystoresAndHistory(t *testing.T) {
	t.Parallel()
	for _, layout := range keystore.Layouts() {
		t.Run(string(layout), func(t *testing.T) {
			t.Parallel()
			cluster, key := withFreeKey(t)
			sh := at(cluster)
			out := filepath.Join(t.TempDir(), "out")
			for range 2 {
				sh.stdin = strings.NewReader("export\n")
				got := sh.run(t, "keys", "export", key, "--out", out, "--layout", string(layout))
				require.Zero(t, got.code, got.err)
			}
			entries, err := keystore.Read(t.Context(), out)
			require.NoError(t, err)
			require.Len(t, entries, 1)
			require.Equal(t, cluster.Key(0).Bytes(), entries[0].Secret.Bytes())
			data, err := os.ReadFile(filepath.Join(out, transfer.HistoryFileName(layout)))
			require.NoError(t, err)
			history, err := signinghistory.Decode(data)
			require.NoError(t, err)
			require.NotZero(t, history.Keys[0].Attestation.Target, "the pod can have signed")
			require.Contains(t, sh.run(t, "keys", "show", key).out, "exported")
		})
	}
}

func TestRefusedExportRetiresNothing(t *testing.T) {
	t.Parallel()
	cluster, key := withFreeKey(t)
	imported := foreignKey(t, 1)
	cluster.ImportKeys(imported)
	sh := at(cluster)
	out := filepath.Join(t.TempDir(), "out")
	for want, args := range map[string][]string{
		"not confirmed":          {"--out", out},
		"in quarantine":          {"--out", out, "--yes", imported.PublicKey().String()},
		"no Keysteward manifest": {"--out", filepath.Dir(writeFile(t, "other")), "--yes"},
	} {
		sh.stdin = strings.NewReader("yes\n")
		got := sh.run(t, append([]string{"keys", "export", key, "--layout", "teku"}, args...)...)
		require.NotZero(t, got.code)
		require.Contains(t, got.err, want)
		require.NoDirExists(t, out)
		require.Contains(t, sh.run(t, "keys", "list", "--state", "free").out, key)
	}
}

func TestExportWithLostAnswerContinuesInItsFolderOnly(t *testing.T) {
	t.Parallel()
	cluster, key := withFreeKey(t)
	var lost atomic.Bool
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys/export" || lost.Swap(true) {
			return false
		}
		cluster.Serve(node, httptest.NewRecorder(), r)
		clienttest.Problem(w, http.StatusForbidden, "forbidden", "answer of a proxy")
		return true
	}
	first := t.TempDir()
	second := t.TempDir()
	export := func(args ...string) said {
		return at(cluster).run(t,
			append([]string{"keys", "export", key, "--layout", "teku", "--yes", "--out"}, args...)...)
	}
	require.Contains(t, export(first).err, "keep the folder "+first)
	require.Contains(t, export(second).err, "already exported")
	require.Zero(t, export(first).code)
	require.Zero(t, export(second, "--again").code)
}
