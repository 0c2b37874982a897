package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/logtest"
	"github.com/keysteward/keysteward/node/rafttest"
	"github.com/keysteward/keysteward/node/sleep"
)

// These tests cover problems of the Raft library that this package works around. Each fails without its
// workaround, which node/DESIGN.md names.

// A heartbeat of another leader must not raise the term concurrently with this leader's main loop, which
// would then write entries in a term that it never led.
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
			require.NoError(t, from.AppendEntries(raft.ServerID(m.ID()), raft.ServerAddress(m.address), heartbeat, &answer))
			cmd := write(fmt.Sprint("late", trial))
			cmd.Version = fsm.CommandVersion
			entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
			require.NoError(t, err)
			before := m.raft.LastIndex()
			_ = m.raft.Apply(entry, time.Second).Error() // it no longer leads
			var l raft.Log
			for i := before + 1; i <= m.raft.LastIndex(); i++ {
				require.NoError(t, m.folder.Log.GetLog(i, &l))
				require.NotEqual(t, term, l.Term, "trial %d: entry %d was written in a term that this node never led", trial, i)
			}
			eventually(t, "it leads again", func() bool { return m.session.Load() != nil && m.raft.State() == raft.Leader })
		}
	})
}

func stranger() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte("x-1"), Addr: []byte("127.0.0.1:1")}
}

// newStranger returns a transport that sends forged requests.
func newStranger(t *testing.T) *transport {
	t.Helper()
	k := rafttest.Link(t, rafttest.Address(), "", nil)
	j := &logtest.Log{}
	s := newTransport(k, "x-1", raftLogger(logTo(j), func() bool { return false }), logTo(j))
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		require.NoError(t, k.Close())
	})
	return s
}

// gate delays incoming data while it is shut, and drops outgoing data while it swallows.
type gate struct {
	mu       sync.Mutex
	open     *sync.Cond
	shut     bool
	swallows bool
	held     int // delayed reads that have data
}

func newGate() *gate {
	g := &gate{}
	g.open = sync.NewCond(&g.mu)
	return g
}

func (g *gate) set(shut, swallows bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shut = shut
	g.swallows = swallows
	g.open.Broadcast()
}

func (g *gate) holds() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

type gatedConn struct {
	net.Conn

	gate *gate
}

func (c *gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	c.gate.held++
	for c.gate.shut && n > 0 {
		c.gate.open.Wait()
	}
	c.gate.held--
	return n, err
}

func (c *gatedConn) Write(p []byte) (int, error) {
	c.gate.mu.Lock()
	swallows := c.gate.swallows
	c.gate.mu.Unlock()
	if swallows {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// gated adds a gate to a member's connections to another one.
func (m *member) gated(to *member, g *gate) {
	dial := m.link.Dialer
	m.link.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
		c, err := dial(ctx, address)
		if err != nil || address != to.address {
			return c, err
		}
		return &gatedConn{Conn: c, gate: g}, nil
	}
	// Existing connections have no gate, so close them.
	m.wires.set(m.address, to.address, true)
	m.wires.set(m.address, to.address, false)
}

// slow sets election timeouts that no test reaches, so that leaders change only by crown.
func slow(m *member) {
	m.cfg.HeartbeatTimeout = 10 * time.Second
	m.cfg.ElectionTimeout = 10 * time.Second
	m.cfg.LeaseTimeout = 5 * time.Second
}

// electNow makes a member start an election immediately, as in a leadership transfer.
func (c *testCluster) electNow(from *transport, m *member) {
	c.t.Helper()
	eventually(c.t, "it is elected", func() bool {
		_ = from.TimeoutNow(raft.ServerID(m.ID()), raft.ServerAddress(m.address), &raft.TimeoutNowRequest{RPCHeader: stranger()},
			&raft.TimeoutNowResponse{})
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

// A replaced leader that does not know it yet must not answer linearizable reads: responses that its
// followers sent earlier prove nothing. (VerifyLeader counts them, and read stale data in ten of ten
// trials.)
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
	gates := map[*member]*gate{heir: newGate(), third: newGate()}
	for m, g := range gates {
		old.gated(m, g)
		defer g.set(false, false)
	}
	c.done("all are connected again")
	c.agree()
	for m, g := range gates {
		g.set(true, false)
		// Responses to log entries and, on a separate connection, to a heartbeat.
		eventually(t, "word of "+m.cfg.Name+" is on its way", func() bool { return g.holds() > 1 })
	}
	for _, m := range c.others(old) { // the old leader does not learn about the new one
		c.wires.set(m.address, old.address, true)
	}
	c.electNow(from, heir)
	_, err := heir.Propose(t.Context(), write("acknowledged"))
	require.NoError(t, err)
	require.Equal(t, raft.Leader, old.raft.State(), "it does not know it yet")

	before := old.raft.LastIndex()
	answer := make(chan error, 1)
	asked := time.Now()
	go func() { answer <- old.ReadBarrier(t.Context()) }()
	// A barrier is visible in the leader's log. Other kinds of reads are not, so they get some time.
	eventually(t, "it was asked", func() bool { return old.raft.LastIndex() > before || time.Since(asked) > 100*time.Millisecond })
	for _, g := range gates {
		g.set(false, false)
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
		require.Error(t, from.RequestVote(raft.ServerID(old), raft.ServerAddress(wiped.address), vote, &answer), "it answered for who it was")
		require.False(t, answer.Granted)
		require.False(t, wiped.HasState())
		c.done("the others go on")
	})
}

// After a leadership transfer that hangs, the library's leader rejects all proposals, even after a new
// election. The node stops such a leader and reports the reason.
func TestTrapTransferThatHangs(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) {
			m.cfg.CommitTimeout = time.Second
			m.cfg.rpcTimeout = time.Minute
		})
		old := c.leader()
		heir := c.others(old)[0]
		third := c.others(old)[1]
		g := newGate()
		old.gated(heir, g)
		defer g.set(false, false)
		c.done("all are connected again")
		c.agree()
		c.agree()
		g.set(false, true) // the next leader receives nothing
		c.wires.set(heir.address, third.address, true)
		c.wires.set(heir.address, old.address, true)
		hangs := make(chan error, 1)
		go func() {
			hangs <- old.raft.LeadershipTransferToServer(raft.ServerID(heir.ID()), raft.ServerAddress(heir.address)).Error()
		}()
		eventually(t, "it refuses", func() bool { // a change that is rejected anyway, so that nothing is logged
			return errors.Is(old.raft.AddNonvoter("x-1", "127.0.0.1:1", 1<<40, time.Second).Error(), raft.ErrLeadershipTransferInProgress)
		})
		// It loses leadership and is elected again.
		c.wires.set(old.address, third.address, true)
		c.wires.set(third.address, old.address, true)
		eventually(t, "it has lost", func() bool { return old.raft.State() != raft.Leader })
		c.wires.set(old.address, third.address, false)
		c.wires.set(third.address, old.address, false)
		eventually(t, "it has won, and gives up", func() bool {
			if third.raft.State() == raft.Leader {
				_ = third.raft.LeadershipTransferToServer(raft.ServerID(old.ID()), raft.ServerAddress(old.address)).Error()
			}
			select {
			case err := <-old.Failed():
				require.ErrorIs(t, err, raft.ErrLeadershipTransferInProgress)
				return true
			default:
				return false
			}
		})
		require.Nil(t, old.session.Load(), "it leads nobody")
		_ = <-hangs //nolint:staticcheck // of an error, which would have to be looked at
	})
}
