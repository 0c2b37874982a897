//go:build integration && linux

package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// tmpfs mounts a disk of this size, which needs root.
func tmpfs(t *testing.T, size string) string {
	t.Helper()
	folder := t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", folder, "tmpfs", 0, "size="+size), "mounting needs root")
	t.Cleanup(func() { require.NoError(t, unix.Unmount(folder, unix.MNT_DETACH)) })
	return folder
}

// fill uses all free blocks.
func fill(t *testing.T, folder string) {
	t.Helper()
	f, err := os.Create(filepath.Join(folder, "filler"))
	require.NoError(t, err)
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	require.ErrorIs(t, err, unix.ENOSPC)
}

// A full disk stops the node with an error. The others continue, and the node can restart once
// there is space.
func TestDiskIsFull(t *testing.T) {
	t.Parallel()
	for name, leads := range map[string]bool{"of the leader": true, "of a follower": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				c := newCluster(t, 3, func(m *member) {
					if m.cfg.Name == "n1" {
						m.cfg.DataDir = tmpfs(t, "4m")
						m.cfg.MinFreeDisk = -1
					}
				})
				full := c.members[0]
				c.done("first")
				eventually(t, "n1 leads or not", func() bool {
					l := c.leader()
					if (l == full) == leads {
						return true
					}
					_ = l.TransferLeadership(t.Context(), func(id string) bool { return (NameOf(id) == "n1") == leads })
					return false
				})
				c.done("before")
				fill(t, full.cfg.DataDir)
				var failure error
				for i := 0; failure == nil; i++ {
					c.done(strings.Repeat("x", i%100+1)) // the cluster still acknowledges writes
					select {
					case failure = <-full.Failed():
					default:
					}
				}
				require.ErrorIs(t, failure, unix.ENOSPC)
				require.ErrorContains(t, failure, "write log "+filepath.Join(full.cfg.DataDir, "raft"))
				require.True(t, full.journal.Has("disk failed: stopping"))
				full.down()
				c.done("without it")
				require.NoError(t, os.Remove(filepath.Join(full.cfg.DataDir, "filler")))
				full.up()
				c.done("after")
				c.agree()
			})
		})
	}
}
