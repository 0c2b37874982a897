package cli

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/backup"
)

// withCaches returns a cluster whose second node leads, and which has the caches of two keys.
func withCaches(t *testing.T) (cluster *clienttest.Cluster, names []string, downloads *atomic.Int32) {
	t.Helper()
	cluster, downloads = clienttest.Start(t, 2), new(atomic.Int32)
	cluster.Lead(1)
	names = append(cluster.AddCaches(1), cluster.AddCaches(2)...)
	file, _ := backupFile(t, func(m *backup.Manifest) { m.Counts.PQKeys = 2 })
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path != "/v1/snapshot":
			if node == 1 && r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v1/pq/caches/") {
				downloads.Add(1)
			}
			return false
		case r.Method == http.MethodGet:
			w.Header().Set("Content-Type", backup.MediaType)
			_, _ = w.Write(file)
		default:
			_ = json.NewEncoder(w).Encode(wire.RestoredBackup{HasCaches: true}) //nolint:errchkjson // it encodes
		}
		return true
	}
	return cluster, names, downloads
}

func requireSameFiles(t *testing.T, names []string, folder, other string) {
	t.Helper()
	for _, name := range names {
		want, err := os.ReadFile(filepath.Join(folder, name))
		require.NoError(t, err)
		got, err := os.ReadFile(filepath.Join(other, name))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestBackupCopiesEachCacheOnce(t *testing.T) {
	t.Parallel()
	cluster, names, downloads := withCaches(t)
	dir := t.TempDir()
	beside := filepath.Join(dir, "pq-caches")
	got := at(cluster).run(t, "backup", "--out", filepath.Join(dir, "monday"))
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, beside+": 4 caches of post-quantum keys, 4 of them new")

	require.NoError(t, os.Truncate(filepath.Join(beside, names[0]), 5))
	got = at(cluster).run(t, "backup", "--out", filepath.Join(dir, "tuesday"))
	require.Zero(t, got.code, got.err)
	require.EqualValues(t, 5, downloads.Load(), "only the damaged one is downloaded again")
	requireSameFiles(t, names, cluster.CacheFolder, beside)

	got = at(cluster).run(t, "backup", "--out", "-")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "save them with --caches FOLDER")

	require.NoError(t, os.Remove(filepath.Join(cluster.CacheFolder, names[0])))
	elsewhere := filepath.Join(dir, "elsewhere")
	got = at(cluster).run(t, "backup", "--out", "-", "--stale", "--caches", elsewhere)
	require.NotZero(t, got.code)
	require.Contains(t, got.err,
		"the backup is saved, but not all caches of its post-quantum keys: the cluster lacks 1")
	_, _, err := backup.Verify(strings.NewReader(got.out), nil)
	require.NoError(t, err)
	requireSameFiles(t, names[1:], beside, elsewhere)
}

func TestRestoreUploadsTheCachesThatTheClusterLacks(t *testing.T) {
	t.Parallel()
	cluster, names, _ := withCaches(t)
	file := filepath.Join(t.TempDir(), "monday")
	beside := filepath.Join(filepath.Dir(file), "pq-caches")
	require.Zero(t, at(cluster).run(t, "backup", "--out", file).code)
	secondCopy := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(secondCopy, os.DirFS(beside)))
	for _, name := range names[1:] {
		require.NoError(t, os.Remove(filepath.Join(cluster.CacheFolder, name)))
	}
	content, err := os.ReadFile(filepath.Join(beside, names[2]))
	require.NoError(t, err)
	content[len(content)-1]++
	require.NoError(t, os.WriteFile(filepath.Join(beside, names[2]), content, 0o600))
	require.NoError(t, os.Remove(filepath.Join(beside, names[3])))

	got := at(cluster).run(t, "restore", file, "--yes")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "uploaded 1 cache from "+beside)
	require.Contains(t, got.err, names[2]+" is damaged")
	require.Contains(t, got.err, "the state is restored, but caches of post-quantum keys are missing: no member has 2")

	require.NotZero(t, at(cluster).run(t, "restore", "caches", beside).code)
	require.Contains(t, at(cluster).run(t, "restore", "caches", file).err, "is not a folder")
	got = at(cluster).run(t, "restore", "caches", secondCopy, "-o", "json")
	require.Zero(t, got.code, got.err)
	require.JSONEq(t, `{"uploaded":2,"missing":[]}`, got.out)
	requireSameFiles(t, names, secondCopy, cluster.CacheFolder)
}
