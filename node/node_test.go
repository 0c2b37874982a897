package node

import (
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestStartAndCloseAtOnce(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.open()
		require.NoError(t, m.Bootstrap([]raft.Server{
			{ID: raft.ServerID(m.ID()), Address: raft.ServerAddress(m.address)},
		}))
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { m.Start() })
			all.Go(func() { _ = m.StepDown(t.Context()) })
			all.Go(func() { assertThat(t, m.Close() == nil, nil) })
		}
		all.Wait()
		require.NoError(t, m.Close())
		m.Start() // has no effect after Close
		require.NoError(t, m.StepDown(t.Context()))
		_, err := m.Propose(t.Context(), write("x"))
		require.ErrorIs(t, err, ErrNotLeader)
	})
}

func TestFailedOpenClosesTheLink(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*member){
		"configuration": func(m *member) { m.cfg.Name = "" },
		"folder":        func(m *member) { put(t, m.cfg.DataDir, "photo.jpg", "") },
		"log": func(m *member) {
			put(t, m.cfg.DataDir, idFile, "n1-00000000")
			put(t, m.cfg.DataDir, "raft", "")
		},
		"snapshots": func(m *member) {
			put(t, m.cfg.DataDir, idFile, "n1-00000000")
			put(t, m.cfg.DataDir, "snapshots", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				m := newMember(t, rafttest.NewWires(), "n1")
				spoil(m)
				k := m.listen()
				_, err := Open(m.cfg, k)
				require.Error(t, err)
				_, err = k.PeerListener().Accept()
				require.Error(t, err, "the link was taken over and has to be closed")
			})
		})
	}
}

func TestTwoProcessesOnOneFolder(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.open()
		twin := newMember(t, rafttest.NewWires(), "n1")
		twin.cfg.DataDir = m.cfg.DataDir
		_, err := Open(twin.cfg, twin.listen())
		require.ErrorIs(t, err, datadir.ErrFolderInUse)
		require.NoError(t, m.Close())
	})
}

func TestBootstrapOfOldNode(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.leader()
		require.Error(t, m.Bootstrap([]raft.Server{
			{ID: raft.ServerID(m.ID()), Address: raft.ServerAddress(m.address)},
		}))
	})
}

// An entry that cannot be applied stops the node. Later entries are not applied, read or stored in
// a snapshot.
func TestUnappliableEntryStopsTheNode(t *testing.T) {
	t.Parallel()
	newer, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{{Version: fsm.CommandVersion + 1}}})
	require.NoError(t, err)
	for name, tc := range map[string]struct {
		entry []byte
		want  error
	}{
		"damaged": {[]byte("\xffno batch"), fsm.ErrDamaged},
		"newer":   {newer, fsm.ErrUnknownCommand},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.done("before")
				leader := c.leader()
				_, err := awaitResults(leader.raft.Apply(tc.entry, patience), 1)
				require.ErrorIs(t, err, ErrUnknownOutcome)
				for _, m := range c.members {
					select {
					case err := <-m.Failed():
						require.ErrorIs(t, err, tc.want)
					case <-time.After(patience):
						t.Fatal("the node goes on")
					}
					eventually(t, "session goes on", func() bool { return m.session.Load() == nil })
					require.Equal(t, errBroken, m.replica.Apply(&raft.Log{}))
					require.ErrorContains(t, m.raft.Snapshot().Error(), errBroken.Error())
					require.ErrorIs(t, m.replica.Restore(nil), errBroken)
				}
				require.ErrorIs(t, newSession(leader.Node, 1).barrier(), ErrNotLeader)
			})
		})
	}
}

func TestBrokenSnapshot(t *testing.T) {
	t.Parallel()
	failures := 0
	r := &raftFSM{stateMachine: fsm.New(), cost: newReplayCost(), fail: func(error) { failures++ }}
	broken := func() io.ReadCloser { return io.NopCloser(strings.NewReader("no snapshot")) }
	require.ErrorIs(t, r.Restore(broken()), fsm.ErrDamaged)
	require.Zero(t, failures, "before the node runs Raft tries older ones")
	r.live.Store(true)
	require.ErrorIs(t, r.Restore(broken()), fsm.ErrDamaged)
	require.Equal(t, 1, failures)
}

type brokenSink struct {
	raft.SnapshotSink
	cancelled bool
	closeErr  error
	writeErr  error
}

func (b *brokenSink) Write(p []byte) (int, error) { return len(p), b.writeErr }
func (b *brokenSink) Cancel() error               { b.cancelled = true; return nil }
func (b *brokenSink) Close() error                { return b.closeErr }

func TestSnapshotPersistReportsAFullDisk(t *testing.T) {
	t.Parallel()
	full := errors.New("disk full")
	view := fsm.New().View()
	require.NoError(t, fsmSnapshot{view: view}.Persist(&brokenSink{}))
	require.ErrorIs(t, fsmSnapshot{view: view}.Persist(&brokenSink{closeErr: full}), full)
	b := &brokenSink{writeErr: full}
	require.ErrorIs(t, fsmSnapshot{view: view}.Persist(b), full)
	require.True(t, b.cancelled)
}

// An orderly stop logs no errors.
func TestLeavingLogsNoErrors(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("x")
		c.agree()
		var all sync.WaitGroup
		for _, m := range c.members {
			m.leaving.Store(true) // as StepDown does
		}
		for _, m := range c.members {
			all.Go(func() { assert.NoError(t, m.Close()) })
		}
		all.Wait()
		for _, m := range c.members {
			require.False(t, m.journal.Has("level=ERROR"), m.Name())
		}
	})
}

// A node whose state differs from the majority's stops with an error. The others continue.
func TestDivergedNodeStops(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		lead := c.leader()
		propose := func(cmd *fsmpb.Command) {
			t.Helper()
			_, err := lead.Propose(t.Context(), cmd)
			require.NoError(t, err)
		}
		checkpoint := func(confirmed *fsmpb.Mark) {
			t.Helper()
			propose(fsmpb.NewCommand(&fsmpb.Checkpoint{Confirmed: confirmed}))
		}
		propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
		c.agree()
		victim := c.others(lead)[0]
		other := c.others(lead)[1]
		// An entry that no other node has, as after a defect of the disk or the program.
		meta := victim.View().Meta()
		_, err := victim.replica.stateMachine.Apply(meta.GetAppliedIndex(), meta.GetSession(),
			tickOf(t, meta.GetSession()))
		require.NoError(t, err)

		checkpoint(nil)
		checkpoint(lead.View().Meta().GetMark())
		eventually(t, "it stops", func() bool {
			select {
			case err := <-victim.Failed():
				require.ErrorIs(t, err, fsm.ErrDiverged)
				require.ErrorContains(t, err, "docs/runbook.md#a-node-differs")
				return true
			default:
				return false
			}
		})
		at := victim.View().Meta().GetAppliedIndex()
		checkpoint(lead.View().Meta().GetMark())
		eventually(t, "the other goes on", func() bool { return proto.Equal(other.View().Meta(), lead.View().Meta()) })
		require.Equal(t, at, victim.View().Meta().GetAppliedIndex(), "nothing is applied there any more")
	})
}

func tickOf(t *testing.T, session uint64) []byte {
	t.Helper()
	b, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{{
		Version: fsm.CommandVersion, Session: session, Body: fsmpb.BodyOf(&fsmpb.Tick{ElapsedMs: 1}),
	}}})
	require.NoError(t, err)
	return b
}
