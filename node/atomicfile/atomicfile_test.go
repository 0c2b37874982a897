package atomicfile_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// requireFile checks content and mode of a file, and that nothing else is in its folder.
func requireFile(t *testing.T, path, content string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, content, string(text))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o600), info.Mode())
	list, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, list, 1, "a temporary file was left")
}

func TestWriteCreatesAndReplaces(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, atomicfile.Write(path, []byte("a longer text")))
	requireFile(t, path, "a longer text")
	require.NoError(t, atomicfile.Write(path, []byte("short")))
	requireFile(t, path, "short")
}

func TestWriteReplacesFilesOfACrash(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path+atomicfile.Suffix, []byte("half of something longer"), 0o600))
	require.NoError(t, atomicfile.Write(path, []byte("new")))
	requireFile(t, path, "new")
}

func TestReadersOfTheOldFileKeepIt(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, atomicfile.Write(path, []byte("old")))
	reader, err := os.Open(path)
	require.NoError(t, err)
	defer reader.Close()
	require.NoError(t, atomicfile.Write(path, []byte("new")))
	text := make([]byte, 3)
	_, err = reader.Read(text)
	require.NoError(t, err)
	require.Equal(t, "old", string(text), "the old file was written into")
}

func TestFailureKeepsTheOldFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, atomicfile.Write(path, []byte("old")))

	unsynced, err := os.CreateTemp(filepath.Dir(path), "new-*")
	require.NoError(t, err)
	_, err = unsynced.WriteString("new")
	require.NoError(t, err)
	require.NoError(t, unsynced.Close()) // so that Sync fails
	require.ErrorIs(t, atomicfile.Replace(unsynced, path), os.ErrClosed)
	require.NoError(t, os.Remove(unsynced.Name()))
	requireFile(t, path, "old")

	require.NoError(t, os.Mkdir(path+atomicfile.Suffix, 0o700)) // so that it cannot be opened
	require.Error(t, atomicfile.Write(path, []byte("new")))
	require.NoError(t, os.Remove(path+atomicfile.Suffix))
	requireFile(t, path, "old")
}

func TestReplaceClosesTheFileWhenItFails(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	f, err := os.CreateTemp(folder, "new-*")
	require.NoError(t, err)
	require.ErrorIs(t, atomicfile.Replace(f, filepath.Join(folder, "missing", "file")), fs.ErrNotExist)
	require.ErrorIs(t, f.Close(), os.ErrClosed)
}

func TestMakeFolderReturnsNewFolders(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	outer := filepath.Join(parent, "outer")
	inner := filepath.Join(parent, "outer", "inner")
	made, err := atomicfile.MakeFolder(inner)
	require.NoError(t, err)
	require.Equal(t, []string{outer, inner}, made)
	info, err := os.Stat(outer)
	require.NoError(t, err)
	require.Equal(t, fs.ModeDir|0o700, info.Mode())

	made, err = atomicfile.MakeFolder(inner)
	require.NoError(t, err)
	require.Empty(t, made)
}

func TestMakeFolderKeepsOtherFiles(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	file := filepath.Join(parent, "file")
	link := filepath.Join(parent, "link")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	require.NoError(t, os.Symlink("missing", link))
	for path, want := range map[string]error{
		file:                          syscall.ENOTDIR,
		filepath.Join(file, "folder"): syscall.ENOTDIR,
		link:                          fs.ErrExist,
	} {
		made, err := atomicfile.MakeFolder(path)
		require.ErrorIs(t, err, want, path)
		require.Empty(t, made)
	}
}

func TestSyncFolderReportsAMissingFolder(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	require.NoError(t, atomicfile.SyncFolder(folder))
	require.ErrorIs(t, atomicfile.SyncFolder(filepath.Join(folder, "missing")), fs.ErrNotExist)
}
