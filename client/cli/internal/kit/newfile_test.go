package kit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCreateFileSyncsItsFolder(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	name := filepath.Join(folder, "key")
	synced := ""
	require.NoError(t, createSynced(name, []byte("secret"), 0o600, func(path string) error {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, "secret", string(content), "the folder is synced after the file")
		synced = path
		return nil
	}))
	require.Equal(t, folder, synced)
	require.ErrorIs(t, CreateFile(name, []byte("other"), 0o600), fs.ErrExist)

	failure := errors.New("disk failed")
	other := filepath.Join(folder, "other")
	require.ErrorIs(t, createSynced(other, nil, 0o600, func(string) error { return failure }), failure)
	require.NoFileExists(t, other)
}
