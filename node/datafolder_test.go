package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func emptyFolder(t *testing.T, folder string) {
	t.Helper()
	entries, err := os.ReadDir(folder)
	require.NoError(t, err)
	for _, e := range entries {
		require.NoError(t, os.RemoveAll(filepath.Join(folder, e.Name())))
	}
}

// lossesOfFolder are ways in which a running node can lose its data folder.
var lossesOfFolder = map[string]func(t *testing.T, folder string) (names string){
	"deleted": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, os.RemoveAll(folder))
		return folder + " no longer exists"
	},
	"deleted and created again": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, os.RemoveAll(folder))
		require.NoError(t, os.Mkdir(folder, 0o700))
		return folder
	},
	"emptied, as a mount point is": func(t *testing.T, folder string) string {
		t.Helper()
		emptyFolder(t, folder)
		return filepath.Join(folder, idFile) + " no longer exists"
	},
	"renamed": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, os.Rename(folder, folder+".old"))
		return folder + " no longer exists"
	},
	"replaced by a copy": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, os.Rename(folder, folder+".old"))
		require.NoError(t, os.CopyFS(folder, os.DirFS(folder+".old")))
		return folder
	},
	"log deleted": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, os.RemoveAll(filepath.Join(folder, raftlog.Folder)))
		return filepath.Join(folder, raftlog.Folder)
	},
	"files of the log deleted": func(t *testing.T, folder string) string {
		t.Helper()
		emptyFolder(t, filepath.Join(folder, raftlog.Folder))
		return filepath.Join(folder, raftlog.Folder)
	},
	"snapshots deleted": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, os.RemoveAll(filepath.Join(folder, snapshotsFolder)))
		return filepath.Join(folder, snapshotsFolder) + " no longer exists"
	},
	"identity of another node": func(t *testing.T, folder string) string {
		t.Helper()
		require.NoError(t, atomicfile.Write(filepath.Join(folder, idFile), []byte("n1-00000000\n")))
		return filepath.Join(folder, idFile) + " was replaced"
	},
}

// A leader that loses its data folder transfers leadership and stops. It writes nothing into a
// folder that replaces it.
func TestLeaderStopsWithoutItsDataFolder(t *testing.T) {
	t.Parallel()
	for name, lose := range lossesOfFolder {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				c := newCluster(t, 3, func(m *member) {
					m.cfg.DataDir = filepath.Join(t.TempDir(), "data")
					m.cfg.diskInterval = 50 * time.Millisecond
				})
				c.done("before")
				old := c.leader()
				folder := old.cfg.DataDir
				says := lose(t, folder)
				left, _ := os.ReadDir(folder)
				var failure error
				select {
				case failure = <-old.Failed():
				case <-time.After(patience):
					require.Fail(t, "it goes on")
				}
				require.ErrorIs(t, failure, datadir.ErrFolderLost)
				require.ErrorContains(t, failure, says)
				require.ErrorContains(t, failure, "docs/runbook.md#a-disk-is-lost")
				require.False(t, disk(t, old.Node).OK)
				require.NotSame(t, old, c.leader(old))
				c.agreeWithout(old)
				require.ErrorIs(t, old.folder.RecordJoining("c0de"), datadir.ErrFolderLost)
				_, err := old.folder.Snapshots.Create(1, 9, 9,
					old.raft.GetConfiguration().Configuration(), 1, &raft.InmemTransport{})
				require.ErrorIs(t, err, datadir.ErrFolderLost)
				old.down()
				after, _ := os.ReadDir(folder)
				require.Len(t, after, len(left), "something was written into the folder")
			})
		})
	}
}

func (c *testCluster) agreeWithout(lost *member) {
	c.t.Helper()
	rest := c.others(lost)
	eventually(c.t, "the others go on", func() bool {
		leader := c.leader(lost)
		_, err := leader.Propose(c.t.Context(), write("after"))
		return err == nil
	})
	eventually(c.t, "the others agree", func() bool { return rest[0].View().Hash() == rest[1].View().Hash() })
}

// The usual changes of a data folder are not taken for a loss.
func TestDataFolderOfHealthyNodeIsNotLost(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		data := t.TempDir()
		link := filepath.Join(t.TempDir(), "link")
		require.NoError(t, os.Symlink(data, link))
		c := newCluster(t, 1, func(m *member) { m.cfg.DataDir = link })
		m := c.members[0]
		for i := range 3 {
			c.done("entry")
			require.NoError(t, m.RecordJoining("c0de"))
			require.NoError(t, m.RecordJoined())
			c.done(string(rune('a' + i)))
			require.NoError(t, m.raft.Snapshot().Error())
		}
		newest, _ := newestOf(t, data)
		require.NoError(t, os.Rename(newest, filepath.Join(data, "damaged-snapshot-moved")))
		require.NoError(t, os.Chmod(data, 0o750))
		put(t, data, "restore-1", "of somebody who restores a backup")
		require.NoError(t, os.WriteFile(filepath.Join(data, idFile), []byte(m.ID()+"\n"), 0o600), "the same file")
		require.NoError(t, m.folder.Lost())
	})
}
