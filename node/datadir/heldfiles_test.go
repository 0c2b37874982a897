package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Files that are missing only briefly do not stop the node.
func TestBrieflyMissingFilesAreIgnored(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "data")
	f, err := Open(folder, "n1")
	require.NoError(t, err)
	defer func() { require.NoError(t, f.Close()) }()
	require.NoError(t, f.Poll())
	require.NoError(t, os.Rename(folder, folder+".away"))
	require.NoError(t, f.Poll())
	require.ErrorIs(t, f.LastPoll(), ErrFolderLost)
	require.NoError(t, os.Rename(folder+".away", folder))
	require.NoError(t, f.Poll())
	require.NoError(t, f.LastPoll())
	require.NoError(t, os.Rename(folder, folder+".away"))
	require.NoError(t, f.Poll())
	require.ErrorIs(t, f.Poll(), ErrFolderLost)
}
