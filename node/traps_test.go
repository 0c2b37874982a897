package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// These tests show on whole members that problems of the Raft library do no harm. Each fails
// without its workaround, which internal/consensus/DESIGN.md names.

// A heartbeat of another leader must not raise the term concurrently with this leader's main loop,
// which would then write entries in a term that it never led.
func TestTrapHeartbeatRaisesTheTerm(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("before")
		m := c.leader()
		from := newStranger(t)
		for trial := range 4 {
			led := m.raft.CurrentTerm()
			term := led + 5
			heartbeat := &raft.AppendEntriesRequest{RPCHeader: stranger(), Term: term}
			var answer raft.AppendEntriesResponse
			require.NoError(t, from.AppendEntries(raft.ServerID(m.ID()), at(m.ID(), m.address), heartbeat, &answer))
			cmd := write(fmt.Sprint("late", trial))
			cmd.Version = fsm.CommandVersion
			entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
			require.NoError(t, err)
			before := m.raft.LastIndex()
			_ = m.raft.Apply(entry, time.Second).Error() // it no longer leads
			var l raft.Log
			for i := before + 1; i <= m.raft.LastIndex(); i++ {
				require.NoError(t, m.folder.Log.GetLog(i, &l))
				require.NotEqual(t, term, l.Term,
					"trial %d: entry %d was written in a term that this node never led", trial, i)
			}
			eventually(t, "it leads again", func() bool {
				return m.session.Load() != nil && m.raft.State() == raft.Leader
			})
		}
	})
}

func stranger() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte("x-1"), Addr: []byte("127.0.0.1:1")}
}

// newStranger returns a transport that sends forged requests.
func newStranger(t *testing.T) *raft.NetworkTransport {
	t.Helper()
	k := rafttest.Link(t, rafttest.Address(), "", nil)
	s := raft.NewNetworkTransport(k.RaftLayer("x-1", logTo(&logtest.Log{})), 0, patience, io.Discard)
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		require.NoError(t, k.Close())
	})
	return s
}

// at returns the address at which a stranger reaches the node with this ID.
func at(id, address string) raft.ServerAddress { return raft.ServerAddress(id + "@" + address) }

// slow sets election timeouts that no test reaches, so that leaders change only by electNow.
func slow(m *member) {
	m.cfg.HeartbeatTimeout = 10 * time.Second
	m.cfg.ElectionTimeout = 10 * time.Second
	m.cfg.LeaseTimeout = 5 * time.Second
}

// electNow makes a member start an election immediately, as in a leadership transfer.
func (c *testCluster) electNow(from *raft.NetworkTransport, m *member) {
	c.t.Helper()
	eventually(c.t, "it is elected", func() bool {
		_, leader := m.raft.LeaderWithID()
		q := &raft.TimeoutNowRequest{RPCHeader: stranger()}
		q.ID = []byte(leader) // A member refuses a transfer from any other node than its leader.
		_ = from.TimeoutNow(raft.ServerID(m.ID()), at(m.ID(), m.address), q, &raft.TimeoutNowResponse{})
		for range 100 {
			if m.raft.State() == raft.Leader && m.session.Load() != nil {
				return true
			}
			if sleep.For(c.t.Context(), 5*time.Millisecond) != nil {
				return false
			}
		}
		return false
	})
}

// A replaced leader that does not know it yet must not answer linearizable reads: responses that
// its followers sent earlier prove nothing. (VerifyLeader counts them, and read stale data in ten
// of ten trials.)
func TestTrapStaleReadDuringATransfer(t *testing.T) {
	t.Parallel()
	for trial := range 10 {
		t.Run(strconv.Itoa(trial), func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				staleReadTrial(t)
			})
		})
	}
}

func staleReadTrial(t *testing.T) {
	t.Helper()
	c := newCluster(t, 3, slow)
	from := newStranger(t)
	old := c.members[0]
	heir := c.members[1]
	third := c.members[2]
	c.electNow(from, old)
	c.done("before")
	gates := map[*member]*rafttest.Gate{heir: rafttest.NewGate(), third: rafttest.NewGate()}
	for m, g := range gates {
		c.wires.AddGate(old.address, m.address, g)
		defer g.Set(false, false)
	}
	c.done("all are connected again")
	c.agree()
	for m, g := range gates {
		g.Set(true, false)
		// Responses to log entries and, on a separate connection, to a heartbeat.
		eventually(t, "word of "+m.cfg.Name+" is on its way", func() bool { return g.Holds() > 1 })
	}
	for _, m := range c.others(old) { // the old leader does not learn about the new one
		c.wires.Set(m.address, old.address, true)
	}
	c.electNow(from, heir)
	_, err := heir.Propose(t.Context(), write("acknowledged"))
	require.NoError(t, err)
	require.Equal(t, raft.Leader, old.raft.State(), "it does not know it yet")

	before := old.raft.LastIndex()
	answer := make(chan error, 1)
	asked := time.Now()
	go func() { answer <- old.ReadBarrier(t.Context()) }()
	// A barrier is visible in the leader's log. Other kinds of reads are not, so they get some
	// time.
	eventually(t, "it was asked", func() bool {
		return old.raft.LastIndex() > before || time.Since(asked) > 100*time.Millisecond
	})
	for _, g := range gates {
		g.Set(false, false)
	}
	if err := <-answer; err == nil {
		require.NotNil(t, old.View().Member("acknowledged"), "a linearizable read was stale")
	} else {
		require.ErrorIs(t, err, ErrNotLeader)
	}
}

// A node with a wiped disk gets a new ID, and rejects requests for its old ID. See also
// TestWipedNodeHasNoVote.
func TestTrapWipedDiskUnderTheSameName(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("before")
		leader := c.leader()
		wiped := c.others(leader)[0]
		old := wiped.ID()
		wiped.down()
		wiped.cfg.DataDir = t.TempDir()
		wiped.up()
		require.NotEqual(t, old, wiped.ID())
		require.Equal(t, wiped.cfg.Name, NameOf(old))
		from := newStranger(t)
		vote := &raft.RequestVoteRequest{
			RPCHeader: stranger(), Term: 99, LastLogIndex: 1 << 40, LastLogTerm: 98,
		}
		var answer raft.RequestVoteResponse
		require.Error(t, from.RequestVote(raft.ServerID(old), at(old, wiped.address), vote, &answer),
			"it answered for who it was")
		require.False(t, answer.Granted)
		require.False(t, wiped.HasState())
		c.done("the others go on")
	})
}

// While a transfer hangs, the library refuses all entries, even after the node has lost leadership
// and won it again.
func TestTrapTransferThatHangs(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) {
			m.cfg.CommitTimeout = 2 * time.Second
			m.cfg.rpcTimeout = time.Minute
		})
		old := c.leader()
		heir := c.others(old)[0]
		third := c.others(old)[1]
		g := rafttest.NewGate()
		c.wires.AddGate(old.address, heir.address, g)
		defer g.Set(false, false)
		c.done("all are connected again")
		c.agree()
		c.agree()
		g.Set(false, true) // the next leader receives nothing
		c.wires.Set(heir.address, third.address, true)
		c.wires.Set(heir.address, old.address, true)
		hangs := make(chan error, 1)
		go func() {
			hangs <- old.raft.LeadershipTransferToServer(raft.ServerID(heir.ID()), raft.ServerAddress(heir.address)).
				Error()
		}()
		eventually(t, "it refuses", func() bool {
			// a change that is rejected anyway, so that nothing is logged
			return errors.Is(old.raft.AddNonvoter("x-1", "127.0.0.1:1", 1<<40, time.Second).Error(),
				raft.ErrLeadershipTransferInProgress)
		})
		// It loses leadership and is elected again.
		lostIn := old.raft.CurrentTerm()
		c.wires.Set(old.address, third.address, true)
		c.wires.Set(third.address, old.address, true)
		eventually(t, "it has lost", func() bool { return old.raft.State() != raft.Leader })
		c.wires.Set(old.address, third.address, false)
		c.wires.Set(third.address, old.address, false)
		eventually(t, "it has won, and begins a session", func() bool {
			if third.raft.State() == raft.Leader {
				_ = third.raft.LeadershipTransferToServer(raft.ServerID(old.ID()), raft.ServerAddress(old.address)).
					Error()
			}
			session := old.session.Load()
			return session != nil && session.term > lostIn
		})
		require.Empty(t, old.Failed())
		_ = <-hangs //nolint:staticcheck // of an error, which would have to be looked at
	})
}

func TestLeaderWhoseTransferNeverEndsGivesUp(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		leader := newCluster(t, 1, func(m *member) { m.cfg.CommitTimeout = time.Second }).leader()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := leader.retryUntilCommitted(ctx, "session", func() error { return raft.ErrLeadershipTransferInProgress })
		require.ErrorIs(t, err, raft.ErrLeadershipTransferInProgress)
	})
}

func TestSuccessorAtAnAddressGetsNoSecondVote(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		from := newStranger(t)
		c.agree()
		voter := c.others(c.leader())[0]
		c.isolate(voter, true)
		granted := func(candidate *member) bool {
			header := stranger()
			header.ID = []byte(candidate.ID())
			q := &raft.RequestVoteRequest{
				RPCHeader:          header,
				Term:               1000,
				LastLogTerm:        999,
				LastLogIndex:       1000,
				LeadershipTransfer: true,
			}
			var a raft.RequestVoteResponse
			require.NoError(t, from.RequestVote(raft.ServerID(voter.ID()), at(voter.ID(), voter.address), q, &a))
			return a.Granted
		}
		first := c.others(voter)[0]
		second := c.others(voter)[1]
		require.True(t, granted(first))
		require.False(t, granted(second))
		require.True(t, granted(first), "a repeated request")
	})
}
