package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/logtest"
	"github.com/keysteward/keysteward/node/rafttest"
)

// The library never removes a snapshot with an unreadable meta.json. The node logs it once and moves it
// away; other files stay.
func TestUnreadableOlderSnapshotIsSetAside(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		path := copyFolder(t, usedFolder(t))
		newest, older := newestOf(t, path)
		moveDamagedSnapshots(path, logTo(&logtest.Log{}))
		require.DirExists(t, older, "it is whole")
		require.NoError(t, os.Truncate(filepath.Join(older, metaFile), 20))

		m := newMember(t, &wires{}, "n1")
		m.cfg.DataDir = path
		m.up()
		m.down()
		require.NoDirExists(t, older)
		require.DirExists(t, newest)
		require.FileExists(t, filepath.Join(path, damagedPrefix+filepath.Base(older), metaFile))
		j := &logtest.Log{}
		_, err := newestSnapshot(filepath.Join(path, snapshotsFolder), logTo(j))
		require.NoError(t, err)
		require.False(t, j.Has("level=WARN"), "not told of again")
	})
}
