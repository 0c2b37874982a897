package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecoverOnlyAsTheOwner(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	require.NoError(t, CheckOwner(path, os.Geteuid()+1), "no data")
	put(t, path, idFile, "n1-00000000")
	require.NoError(t, CheckOwner(path, os.Geteuid()))
	err := CheckOwner(path, os.Geteuid()+1)
	require.ErrorIs(t, err, ErrNotOwner)
	require.ErrorContains(t, err, "Repeat as the node's user")
}

func TestVerifyReportsTheOwnerOfAFile(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	denied := &fs.PathError{Op: "open", Path: filepath.Join(path, "gone", "x"), Err: fs.ErrPermission}
	require.Equal(t, error(denied), withOwnerFor(denied, os.Geteuid()), "its own")
	err := withOwnerFor(denied, os.Geteuid()+1)
	require.ErrorIs(t, err, fs.ErrPermission)
	require.ErrorContains(t, err, path+" belongs to uid")
	require.Equal(t, fs.ErrNotExist, withOwnerFor(fs.ErrNotExist, 1))
}
