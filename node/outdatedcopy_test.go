package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestOutdatedCopyStartsOnlyAfterARecovery(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("before")
		m := c.leader()
		m.StopAsCopy("original.test:8300")
		require.ErrorContains(t, <-m.Failed(), "another process runs as "+m.ID()+" at original.test:8300")
		m.down()

		before := tree(t, m.cfg.DataDir)
		_, err := Open(m.cfg, m.listen())
		require.ErrorIs(t, err, datadir.ErrOutdatedCopy)
		require.Regexp(t, "Stop both nodes.* Then run keysteward cluster recover", err.Error())
		require.NotRegexp(t, "delete|empty|original", err.Error())
		require.True(t, m.inspect().OutdatedCopy)
		require.Equal(t, before, tree(t, m.cfg.DataDir))

		done, err := m.recover("")
		require.NoError(t, err)
		require.True(t, done.Before.OutdatedCopy)
		kept, err := Inspect(done.Copy, logTo(m.journal))
		require.NoError(t, err)
		require.True(t, kept.OutdatedCopy, "undoing the recovery must bring the mark back")
		format, err := os.ReadFile(filepath.Join(m.cfg.DataDir, formatFile))
		require.NoError(t, err)
		require.Equal(t, "2\n", string(format), "older versions can read the folder again")
		m.up()
		c.done("after")
		require.True(t, knows(m, "before"))
	})
}

// The leader needs the copy for its majority.
func TestOutdatedCopyJoinsNoQuorumIfItsMarkFails(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.done("before")
		leader := c.leader()
		outdated := c.others(leader)[0]
		require.NoError(t, os.Remove(filepath.Join(outdated.cfg.DataDir, formatFile)))
		outdated.StopAsCopy("original.test:8300")
		require.ErrorIs(t, <-outdated.Failed(), datadir.ErrOutdatedCopy)
		require.Contains(t, outdated.journal.String(), "cannot mark data folder as a copy")

		ctx, cancel := context.WithTimeout(t.Context(), rafttest.Patience)
		defer cancel()
		_, err := leader.Propose(ctx, write("after"))
		require.Error(t, err)
	})
}
