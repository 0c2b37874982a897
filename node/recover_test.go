package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func (m *member) inspect() Inspection {
	m.t.Helper()
	found, err := Inspect(m.cfg.DataDir, logTo(m.journal))
	require.NoError(m.t, err)
	return found
}

func (m *member) recover(address string) (Recovered, error) {
	m.t.Helper()
	return Recover(Recovery{
		DataDir: m.cfg.DataDir,
		Address: address,
		By:      "alice",
		Logger:  logTo(m.journal),
		Now:     time.Unix(1_700_000_000, 0),
	})
}

// Two of three members are lost permanently. The inspection shows which node has the newest entry.
// It becomes the only member, keeps its state under a higher term, and accepts new members.
func TestRecoverFromLostQuorum(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("before")
		require.NoError(t, c.leader().raft.Snapshot().Error())
		for i := range 5 {
			c.done(fmt.Sprint("more", i))
		}
		c.agree()
		leader := c.leader()
		left := c.others(leader)[0]
		behind := c.others(leader)[1]
		behind.down()
		c.done("two have it")
		session := leader.session.Load().Number()
		eventually(t, "both have it", func() bool { return left.View().Member("two have it") != nil })

		require.ErrorIs(t, err2(Inspect(left.cfg.DataDir, logTo(left.journal))), datadir.ErrFolderInUse)
		require.ErrorIs(t, err2(left.recover("")), datadir.ErrFolderInUse)
		leader.down()
		hash := left.View().Hash()
		left.down()
		found := left.inspect()
		other := behind.inspect()
		require.Equal(t, found.LastTerm, other.LastTerm)
		require.Greater(t, found.LastIndex, other.LastIndex, "it knows more than the other")
		require.Len(t, found.Members, 3)
		require.Equal(t, hash, found.View.Hash())
		require.Equal(t, session, found.CurrentTerm)

		done, err := left.recover("")
		require.NoError(t, err)
		require.Equal(t, left.address, done.Address)
		require.Greater(t, done.Term, session)
		require.DirExists(t, filepath.Join(done.Copy, raftlog.Folder))
		kept := *left
		kept.cfg.DataDir = done.Copy
		require.Equal(t, found.LastIndex, kept.inspect().LastIndex, "the copy is what there was")
		again := left.inspect()
		require.Equal(t, max(found.View.Meta().GetFeatureLevel(), MinFeatureLevel),
			again.View.Meta().GetFeatureLevel())
		require.WithinDuration(t, time.Now(), found.LastAt, time.Hour)
		require.Equal(t, found.LastAt.UnixMilli(), again.View.Meta().GetRestore().GetMadeWallMs(),
			"the state is as old as its last entry")
		require.Equal(t, []Member{{ID: found.NodeID, Address: left.address, Voter: true}}, again.Members)

		left.up()
		require.Same(t, left, c.leader(leader, behind))
		require.Greater(t, left.session.Load().Number(), session)
		require.NotNil(t, left.View().Member("two have it"))
		require.True(t, left.View().Meta().GetRestore().GetOpen(), "what the others knew is not known")
		require.Equal(t, "alice", left.View().Meta().GetRestore().GetBy())
		require.NoError(t, left.View().Check())
		require.Equal(t, found.ClusterID, left.View().Meta().GetClusterId())
		eventually(t, "it writes", func() bool {
			_, err := left.Propose(t.Context(), write("after"))
			return err == nil
		})

		// a lost node with an empty disk, at its old address
		fresh := newMember(t, c.wires, behind.cfg.Name)
		fresh.address = behind.address
		fresh.up()
		c.members = []*member{left, fresh}
		require.NoError(t, left.AddNonvoter(fresh.ID(), fresh.address, left.configuration().Index))
		eventually(t, "it catches up", func() bool { return fresh.View().Member("after") != nil })
		require.NoError(t, left.Promote(fresh.ID(), fresh.address, left.configuration().Index))
		c.done("and on")
		c.agree()
		require.NoError(t, fresh.View().Check())
		left.down()
		left.up()
		c.done("after a restart")
	})
}

func err2[T any](_ T, err error) error { return err }

// An interrupted recovery can be repeated, and the node could also start without it.
func TestInterruptedRecoveryCanBeRepeated(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("kept")
		m := c.members[0]
		m.down()
		kept := copyFolder(t, m.cfg.DataDir)
		first, err := m.recover("")
		require.NoError(t, err)
		log := filepath.Join(m.cfg.DataDir, raftlog.Folder) // as before the log was emptied
		require.NoError(t,
			errors.Join(os.RemoveAll(log), os.CopyFS(log, os.DirFS(filepath.Join(kept, raftlog.Folder)))))
		inStore(t, m.cfg.DataDir, func(s *raftlog.Store) error {
			return s.SetUint64([]byte(raftlog.KeyCurrentTerm), first.Term)
		})
		m.up()
		c.done("went on")
		m.down()
		second, err := m.recover("127.0.0.1:1")
		require.NoError(t, err)
		require.NotEqual(t, first.Copy, second.Copy)
		require.Greater(t, second.Term, first.Term)
		require.Equal(t, "127.0.0.1:1", m.inspect().Members[0].Address)
		require.NotNil(t, m.inspect().View.Member("went on"))
	})
}

func TestRecoverRefusesUnusableFolders(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		_, err := m.recover("")
		require.ErrorIs(t, err, datadir.ErrNoData, "an empty folder")
		m.open()
		m.down()
		_, err = m.recover("")
		require.ErrorIs(t, err, datadir.ErrNoData, "a node that was never part of a cluster")

		c := newCluster(t, 1)
		c.done("x")
		m = c.members[0]
		m.down()
		_, err = m.recover("nowhere")
		require.Error(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(m.cfg.DataDir, idFile), []byte("n1-00000000\n"), 0o600))
		_, err = m.recover("")
		require.Error(t, err, "no member by its own data")
		before, err := filepath.Glob(filepath.Join(m.cfg.DataDir, "before-*"))
		require.NoError(t, err)
		require.Empty(t, before, "nothing was touched")
	})
}

// An entry of an unknown kind stops a recovery, as it stops a node.
func TestRecoverRejectsUnknownEntries(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("x")
		m := c.leader()
		_ = m.raft.Apply([]byte{0xff}, patience).Error()
		m.down()
		_, err := m.recover("")
		require.ErrorIs(t, err, fsm.ErrDamaged)
	})
}
