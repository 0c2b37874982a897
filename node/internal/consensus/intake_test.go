package consensus

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// logGuards has, for each guard of the log, a test and what it prints without that guard; see
// sim_broken_test.go.
var logGuards = map[string]struct {
	test, failure string
	without       edit
}{
	"a deposed leader sends nothing in a pipeline": {
		"TestDeposedLeaderSendsNoEntryOfItsSuccessor/^pipeline", `"never committed" for the follower`,
		edit{"transport.go", "t.newestTerm() > term", "false"},
	},
	"a deposed leader sends no single request": {
		"TestDeposedLeaderSendsNoEntryOfItsSuccessor/^single_request", `"never committed" for the follower`,
		edit{"transport.go", "t.newestTerm() > term", "false"},
	},
	"a snapshot stands in for the previous entry": {
		"TestEntriesCanBeRepeatedAfterASnapshot", "the repetition is rejected",
		edit{"intake.go", "snapshot.covers(last)", "snapshot.covers(last) && false"},
	},
	"only compared entries are committed": {
		"TestLateEntriesCommitNothingAfterThem", "an entry of the former leader was applied",
		edit{"intake.go", "q.PrevLogEntry+uint64(len(q.Entries))", "q.LeaderCommitIndex"},
	},
	"an earlier snapshot is not installed": {
		"TestLateSnapshotTakesBackNoState", "the state was taken back",
		edit{"intake.go", "r.lastSnapshot().covers(p) || ", ""},
	},
	"a snapshot of stored entries is not installed": {
		"TestLateSnapshotTakesBackNoMember", "the member was taken back",
		edit{"intake.go", "entry.Term == p.term", "false"},
	},
	"entries wait for a snapshot": {
		"TestLateEntriesTakeBackNoMember", "the member was taken back",
		edit{
			"transport.go", "response, err = t.takeIn(rpc.Command, rpc.Reader)\n\t\t<-t.turn",
			"<-t.turn\n\t\tresponse, err = t.takeIn(rpc.Command, rpc.Reader)",
		},
	},
	"a snapshot replaces the old log": {
		"TestSnapshotReplacesUncommittedEntries", "the entry is still in the log",
		edit{"intake.go", "err = r.deleteThrough(q.LastLogIndex)", ""},
	},
	"a snapshot ends a candidacy": {
		"TestSnapshotMakesACandidateFollow", "it is still a candidate",
		edit{
			"intake.go", "a, err := r.follow(q.RPCHeader, q.Term)",
			"a, err := &raft.AppendEntriesResponse{Success: true}, error(nil)",
		},
	},
	"a candidate keeps its voters": {
		"TestCandidateAcceptsNoChangeOfMembers", "it has accepted the change",
		edit{"intake.go", "r.State() == raft.Candidate", "false"},
	},
}

// loneMember is one of three members. The test plays its leaders.
type loneMember struct {
	*member

	from *transport
	// three are the members of the first entry, and four has one more.
	three, four raft.Configuration
}

// newLoneMember returns a member in term 1, whose log has only the first entry.
func newLoneMember(t *testing.T) *loneMember {
	t.Helper()
	c := newCluster(t, 3, withoutTimeouts)
	c.members[1].down()
	c.members[2].down()
	m := &loneMember{member: c.members[0]}
	m.from, _, _ = twoTransports(t)
	m.three.Servers = m.StoredServers()
	m.four = m.three.Clone()
	m.four.Servers = append(m.four.Servers, raft.Server{ID: "n4", Address: raft.ServerAddress(rafttest.Address())})
	return m
}

func commandAt(term, index uint64, data string) *raft.Log {
	return &raft.Log{Term: term, Index: index, Data: []byte(data)}
}

func membersAt(term, index uint64, members raft.Configuration) *raft.Log {
	return &raft.Log{Term: term, Index: index, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}
}

// takes reports whether the member accepts entries.
func (m *loneMember) takes(term uint64, previous position, commit uint64, entries ...*raft.Log) bool {
	q := &raft.AppendEntriesRequest{
		RPCHeader: stranger(), Term: term, PrevLogTerm: previous.term, PrevLogEntry: previous.index,
		LeaderCommitIndex: commit, Entries: entries,
	}
	var a raft.AppendEntriesResponse
	return m.from.AppendEntries(m.server().ID, m.server().Address, q, &a) == nil && a.Success
}

// installs reports whether the member accepts a snapshot, in which one command is applied.
func (m *loneMember) installs(term uint64, last position, members raft.Configuration, command string) bool {
	var machine raft.MockFSM
	machine.Apply(&raft.Log{Data: []byte(command)})
	var data bufferSink
	state, _ := machine.Snapshot() // Neither step can fail in memory.
	_ = state.Persist(&data)
	q := &raft.InstallSnapshotRequest{
		RPCHeader: stranger(), SnapshotVersion: raft.SnapshotVersionMax, Term: term,
		LastLogTerm: last.term, LastLogIndex: last.index, Size: int64(data.Len()),
		Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: last.index,
	}
	var a raft.InstallSnapshotResponse
	return m.from.InstallSnapshot(m.server().ID, m.server().Address, q, &a, &data) == nil && a.Success
}

type bufferSink struct {
	bytes.Buffer
	raft.DiscardSnapshotSink
}

func (s *bufferSink) Write(p []byte) (int, error) { return s.Buffer.Write(p) }

func TestEntriesCanBeRepeatedAfterASnapshot(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		last := position{2, 100}
		require.True(t, m.installs(2, last, m.three, "state"))
		require.True(t, m.takes(2, last, 100, commandAt(2, 101, uncommitted)))

		require.True(t, m.takes(2, last, 100, commandAt(2, 101, uncommitted)), "the repetition is rejected")
		require.False(t, m.takes(3, position{1, 100}, 100, commandAt(3, 101, "x")), "another entry at that index")
		require.False(t, m.takes(3, position{3, 99}, 100, commandAt(3, 100, "x")), "a later term before that index")
		require.True(t, m.takes(3, position{2, 99}, 101, commandAt(2, 100, "state"), commandAt(3, 101, "next")))

		eventually(t, "the entry is not applied", func() bool { return m.hasApplied("next") })
		require.Equal(t, [][]byte{[]byte("state"), []byte("next")}, m.machine.Logs())
	})
}

func TestLateEntriesCommitNothingAfterThem(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		require.True(t, m.installs(2, position{2, 100}, m.three, "state"))
		require.True(t, m.takes(2, position{2, 100}, 100, commandAt(2, 101, uncommitted)))

		require.True(t, m.takes(3, position{2, 49}, 101, commandAt(2, 50, "covered")))

		require.EqualValues(t, 100, m.AppliedIndex(), "an entry of the former leader was applied")
	})
}

func TestLateSnapshotTakesBackNoState(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		require.True(t, m.installs(2, position{2, 200}, m.three, "later"))

		// The sender of a large snapshot reads no answer until all of it was read.
		large := string(make([]byte, 4<<20))
		require.True(t, m.installs(2, position{2, 100}, m.three, large), "the leader would send it again")
		require.False(t, m.installs(1, position{1, 100}, m.three, "of a former leader"))

		require.True(t, m.hasApplied("later"), "the state was taken back")
		require.EqualValues(t, 200, m.LastIndex())
	})
}

func TestLateSnapshotTakesBackNoMember(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		require.True(t, m.takes(2, position{1, 1}, 1, commandAt(2, 2, "state"), membersAt(2, 3, m.four)))

		require.True(t, m.installs(2, position{2, 2}, m.three, "state"))

		require.Equal(t, m.four.Servers, m.StoredServers(), "the member was taken back")
		require.True(t, m.takes(2, position{2, 2}, 3, membersAt(2, 3, m.four)))
		eventually(t, "the entry is not applied", func() bool { return m.hasApplied("state") })
	})
}

// slowlyOpened takes a second to open a snapshot.
type slowlyOpened struct{ raft.SnapshotStore }

func (s slowlyOpened) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	<-time.After(time.Second)
	return s.SnapshotStore.Open(id)
}

// A new member gets the first entries while it installs a snapshot, and again after a restart.
func TestLateEntriesTakeBackNoMember(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		m.down()
		m.cfg.Log = newMemoryStore()
		m.cfg.Snapshots = slowlyOpened{m.cfg.Snapshots}
		m.up()
		var installing sync.WaitGroup
		defer installing.Wait()
		installing.Go(func() { assert.True(t, m.installs(2, position{2, 100}, m.four, "state")) })
		<-time.After(time.Second / 2)

		for range 2 {
			require.True(t, m.takes(2, position{}, 100, membersAt(1, 1, m.three)))
			require.Equal(t, m.four.Servers, m.StoredServers(), "the member was taken back")
			installing.Wait()
			m.down()
			m.up()
			m.from, _, _ = twoTransports(t)
		}
	})
}

func TestSnapshotReplacesUncommittedEntries(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		require.True(t, m.takes(2, position{1, 1}, 1,
			commandAt(2, 2, uncommitted), commandAt(2, 3, uncommitted), commandAt(2, 4, uncommitted)))

		require.True(t, m.installs(3, position{3, 3}, m.three, "state"))

		require.ErrorIs(t, m.cache.GetLog(2, &raft.Log{}), raft.ErrLogNotFound, "the entry is still in the log")
		require.True(t, m.takes(3, position{3, 3}, 4, commandAt(3, 4, "next")), "the snapshot would be sent again")
		eventually(t, "the entry is not applied", func() bool { return m.hasApplied("next") })
		require.Equal(t, [][]byte{[]byte("state"), []byte("next")}, m.machine.Logs())
	})
}

// awaitCandidacy waits until the library asks for pre-votes, which changes no term.
func (m *loneMember) awaitCandidacy() {
	m.t.Helper()
	require.Eventually(m.t, func() bool { return m.State() == raft.Candidate }, 5*m.cfg.HeartbeatTimeout, time.Second)
}

// A candidate never forgets a leader, and would deny all pre-votes once that leader is lost.
func TestSnapshotMakesACandidateFollow(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		m.awaitCandidacy()

		require.True(t, m.installs(1, position{1, 100}, m.four, "state"))

		require.Equal(t, raft.Follower, m.State(), "it is still a candidate")
		m.awaitCandidacy()
		require.Empty(t, m.Leader())
	})
}

// After a leadership transfer has reached a candidate, no heartbeat ends its candidacy.
func TestCandidateAcceptsNoChangeOfMembers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newLoneMember(t)
		m.awaitCandidacy()
		require.True(t, m.trans.inject(t.Context(), &raft.TimeoutNowRequest{RPCHeader: stranger()}))

		require.True(t, m.takes(1, position{1, 1}, 1, commandAt(1, 2, "a command")))
		require.False(t, m.takes(1, position{1, 2}, 2, membersAt(1, 3, m.four)), "it has accepted the change")
		require.False(t, m.installs(1, position{1, 100}, m.four, "state"))
		require.Equal(t, m.three.Servers, m.StoredServers())

		<-time.After(2 * m.cfg.ElectionTimeout)
		require.True(t, m.takes(1, position{1, 2}, 2, membersAt(1, 3, m.four)))
		require.Equal(t, m.four.Servers, m.StoredServers())
	})
}

func TestFormerLeaderCatchesUpFromSnapshots(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		behind := c.leader()
		for _, round := range []string{"first", "second"} {
			c.isolate(behind, true)
			behind.Apply([]byte(uncommitted), 0)
			leader := c.leader(behind)
			for range 10 {
				require.NoError(t, leader.propose(t.Context(), round))
			}
			require.NoError(t, leader.Snapshot().Error())
			require.NoError(t, leader.deleteThrough(leader.lastSnapshot().index))

			c.isolate(behind, false)

			c.done("after the " + round)
			c.agree()
			require.Equal(t, leader.lastSnapshot(), behind.lastSnapshot())
			behind.down()
			behind.up()
			c.electNow(behind)
			c.done("after a restart")
			c.agree()
		}
	})
}
