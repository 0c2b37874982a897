package datadir

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/node/atomicfile"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func put(t *testing.T, folder, name, content string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600))
}

// names returns the names of the files in a folder.
func names(t *testing.T, folder string) []string {
	t.Helper()
	entries, err := os.ReadDir(folder)
	require.NoError(t, err)
	set := map[string]bool{}
	for _, e := range entries {
		set[e.Name()] = true
	}
	return slices.Sorted(maps.Keys(set))
}

func TestNodeIDIsCreatedOnce(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "deep", "data")
	f, err := Open(path, "n1")
	require.NoError(t, err)
	require.Regexp(t, `^n1-[0-9a-f]{8}$`, f.nodeID)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())

	_, err = Open(path, "n1")
	require.ErrorIs(t, err, ErrFolderInUse)
	require.NoError(t, f.Close())
	again, err := Open(path, "n1")
	require.NoError(t, err)
	require.Equal(t, f.nodeID, again.nodeID)
	require.NoError(t, again.Close())
	require.Equal(t, []string{lockFile, idFile}, names(t, path))

	other, err := Open(t.TempDir(), "n1")
	require.NoError(t, err)
	require.NotEqual(t, f.nodeID, other.nodeID, "two disks, two IDs")
	require.NoError(t, other.Close())
}

func TestForeignFoldersAreRefused(t *testing.T) {
	t.Parallel()
	for name, files := range map[string]map[string]string{
		"something else":         {"photo.jpg": "x"},
		"a log without an ID":    {"raft": "x"},
		"an ID without a suffix": {idFile: "n1\n"},
		"a cut ID":               {idFile: "n1-0123\n"},
		"an empty ID":            {idFile: ""},
		"no hex":                 {idFile: "n1-0123abcz\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := t.TempDir()
			for f, content := range files {
				put(t, path, f, content)
			}
			_, err := Open(path, "n1")
			require.ErrorIs(t, err, ErrForeignFolder)
			require.Equal(t, slices.Sorted(maps.Keys(files)), names(t, path), "touched")
		})
	}
}

func TestFolderOfAnotherNodeTellsItsName(t *testing.T) {
	t.Parallel()
	for _, stored := range []string{"n2", "n1-1"} {
		path := t.TempDir()
		put(t, path, idFile, stored+"-0123abcd\n")
		_, err := Open(path, "n1")
		require.ErrorIs(t, err, ErrOtherName)
		require.ErrorContains(t, err, "--name "+stored+",")
		require.Equal(t, []string{idFile}, names(t, path), "touched")
	}
}

func TestUsableFoldersAreAccepted(t *testing.T) {
	t.Parallel()
	for name, files := range map[string][]string{
		"new":            nil,
		"a volume":       {"lost+found"},
		"a failed start": {lockFile, idFile + atomicfile.Suffix},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := t.TempDir()
			for _, f := range files {
				put(t, path, f, "")
			}
			f, err := Open(path, "n1")
			require.NoError(t, err)
			require.NoError(t, f.Close())
		})
	}
}

// Concurrent starts with one folder create one ID.
func TestConcurrentStartsCreateOneID(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	var ids sync.Map
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for range 50 {
				f, err := Open(path, "n1")
				if errors.Is(err, ErrFolderInUse) {
					continue
				}
				if err != nil {
					t.Error(err)
					return
				}
				ids.Store(f.nodeID, true)
				assert.NoError(t, f.Close())
			}
		})
	}
	all.Wait()
	n := 0
	for range ids.Range {
		n++
	}
	require.Equal(t, 1, n)
}

func TestUncreatableFolderIsReported(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	put(t, filepath.Dir(path), "file", "")
	_, err := Open(path, "n1")
	require.ErrorContains(t, err, "data folder")
}
