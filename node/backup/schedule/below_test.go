package schedule

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// requireApart requires that pruning the backups of a store keeps the files in a folder of it.
func requireApart(t *testing.T, store Store) {
	t.Helper()
	const old = "keysteward-c1-19990101T000000Z-1.ksbackup"
	below := store.Below("pq-caches")
	list, err := below.List(t.Context())
	require.NoError(t, err)
	require.Empty(t, list)
	_, err = io.ReadAll(ReadFile(t.Context(), below, "cache", time.Minute))
	require.ErrorIs(t, err, ErrMissing)
	require.NoError(t, below.Put(t.Context(), "cache", strings.NewReader("nodes")))
	require.NoError(t, store.Put(t.Context(), old, strings.NewReader("old")))

	_, stop := run(t, Config{Store: store, Every: time.Hour, Keep: 1}, "c1")
	defer stop()
	require.Eventually(t, func() bool {
		all, err := store.List(t.Context())
		backups := ofLineage(all, "c1")
		return err == nil && len(backups) == 1 && backups[0].Name != old
	}, 20*time.Second, 10*time.Millisecond)
	list, err = below.List(t.Context())
	require.NoError(t, err)
	require.Equal(t, []Entry{{Name: "cache", Bytes: 5}}, list)
	content, err := io.ReadAll(ReadFile(t.Context(), below, "cache", time.Minute))
	require.NoError(t, err)
	require.Equal(t, "nodes", string(content))
}

func TestFolderInAFolderIsApart(t *testing.T) {
	t.Parallel()
	requireApart(t, NewFolder(t.TempDir()))
}
