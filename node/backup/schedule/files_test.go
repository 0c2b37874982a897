package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/backup"
)

func TestFilesHaveTheirKeys(t *testing.T) {
	t.Parallel()
	store := NewFolder(t.TempDir())
	at := time.Unix(1e9, 0)
	put := func(clusterID, history, wraps string) {
		at = at.Add(time.Hour)
		b := made(t, clusterID, at)
		b.Manifest.History = history
		b.Manifest.Keyring = []byte(`{"wraps":{` + wraps + `}}`)
		require.NoError(t, store.Put(t.Context(), b.Manifest.Name(), b))
	}
	require.NoError(t, store.Put(t.Context(), made(t, "c1", at).Manifest.Name(), strings.NewReader("overwritten")))
	put("c1", "", `"file:aa":"AA=="`) // the first version of keyrings
	put("c1", "0a0b0c0d", `"file:bb":{},"file:aa":{}`)
	put("c11", "", `"file:cc":{}`)

	files, err := Files(t.Context(), store, "c1")
	require.NoError(t, err)
	require.Len(t, files, 3)
	require.Equal(t, []string{"file:aa", "file:bb"}, files[0].Manifest.KeyIDs())
	require.Equal(t, []string{"file:aa"}, files[1].Manifest.KeyIDs())
	require.ErrorIs(t, files[2].Err, backup.ErrNotABackup)

	files, err = Files(t.Context(), store, AllClusters)
	require.NoError(t, err)
	require.Len(t, files, 4)
	require.Equal(t, "c11", files[0].Manifest.ClusterID)
}
