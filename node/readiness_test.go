package node

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// states returns the results of readiness checks by name.
func states(m *member) map[string]bool {
	s := make(map[string]bool)
	for _, c := range m.Checks() {
		s[c.Name] = c.OK
	}
	return s
}

func TestReadinessOfASingleNode(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.sealer.seal("no key")
		m.up()
		require.Equal(t, map[string]bool{
			"serving":   true,
			"member":    false,
			"leader":    false,
			"caught-up": false,
			"disk":      true,
			"unsealed":  false,
			"commits":   true,
		}, states(m))
		s := m.Status()
		require.False(t, s.IsLeader)
		require.Empty(t, s.LeaderID)
		require.Empty(t, s.Peers)
		require.Negative(t, s.LastContact)
		require.False(t, m.HasState())
		require.False(t, m.HasMembers())
		for _, c := range m.Checks() {
			require.NotEmpty(t, c.Detail)
		}
	})
}

// announce records the API address of every member, as package membership does.
func announce(t *testing.T, c *testCluster) {
	t.Helper()
	for _, m := range c.members {
		cmd := fsmpb.NewCommand(&fsmpb.SetMember{Member: &fsmpb.Member{
			NodeId: m.ID(), Name: m.Name(), RaftAddress: m.address, ApiUrl: m.cfg.APIAdvertise,
		}})
		eventually(t, "announce", func() bool {
			_, err := c.leader().Propose(t.Context(), cmd)
			return err == nil
		})
	}
	c.agree()
}

func TestReadinessOfACluster(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		announce(t, c)
		healthy := map[string]bool{"serving": true, "member": true, "leader": true, "caught-up": true, "unsealed": true}
		for _, m := range c.members {
			eventually(t, m.Name()+" gets ready", func() bool {
				for name := range healthy {
					if !states(m)[name] {
						return false
					}
				}
				return true
			})
		}
		leader := c.leader()
		status := leader.Status()
		require.True(t, status.IsLeader)
		require.Equal(t, leader.ID(), status.LeaderID)
		require.Equal(t, leader.cfg.APIAdvertise, status.LeaderAPI)
		require.Zero(t, status.LastContact)
		require.Len(t, status.Peers, 3)

		follower := c.others(leader)[0]
		other := c.others(leader)[1]
		require.Equal(t, leader.cfg.APIAdvertise, follower.Status().LeaderAPI)
		require.GreaterOrEqual(t, follower.Status().LastContact, time.Duration(0))
		other.down()
		leader.down()
		eventually(t, "the loss of the leader shows", func() bool { return !states(follower)["leader"] })
		require.True(t, states(follower)["caught-up"], "stays so")
		require.NoError(t, follower.StepDown(t.Context()))
		require.False(t, states(follower)["serving"])
	})
}

func TestMemberLagIsReported(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		announce(t, c)
		leader := c.leader()
		follower := c.others(leader)[0]
		lag := func(of *member) int64 {
			for _, p := range leader.Status().Peers {
				if p.ID == of.ID() {
					require.Equal(t, of.cfg.APIAdvertise, p.API)
					require.True(t, p.Voter)
					return p.Lag
				}
			}
			return -2
		}
		require.EqualValues(t, -1, lag(follower), "not known")
		require.EqualValues(t, 0, lag(leader))
		require.Equal(t, 1, leader.Status().FailureTolerance(), "who was not asked is not lost")
		leader.RecordReport(follower.ID(), MemberReport{Applied: leader.Status().AppliedIndex - 3})
		require.GreaterOrEqual(t, lag(follower), int64(3))
		// ahead of the leader's own index
		leader.RecordReport(follower.ID(), MemberReport{Applied: 1 << 62})
		require.EqualValues(t, 0, lag(follower))
		eventually(t, "who answers is not asked first", func() bool {
			return leader.transferCandidates()[0].ID == raft.ServerID(follower.ID())
		})
		leader.RecordNoAnswer(follower.ID())
		require.EqualValues(t, -1, lag(follower))
		require.Zero(t, leader.Status().FailureTolerance())
		leader.RecordReport(c.others(leader)[1].ID(), MemberReport{Applied: 1})
		eventually(t, "who is silent is not asked last", func() bool {
			return leader.transferCandidates()[1].ID == raft.ServerID(follower.ID())
		})
		follower.RecordNoAnswer(leader.ID())
		for _, p := range follower.Status().Peers {
			require.EqualValues(t, -1, p.Lag, "only the leader knows")
			require.False(t, p.Silent)
		}
		require.Equal(t, 1, follower.Status().FailureTolerance(), "as configured")
		leader.RecordReport(follower.ID(), MemberReport{Applied: 1})
		require.Equal(t, 1, leader.Status().FailureTolerance(), "it is back")
		leader.RecordReport(follower.ID(), MemberReport{Applied: 1, Sealed: true})
		require.Equal(t, 1, leader.Status().FailureTolerance(), "another can lead")
		leader.RecordReport(c.others(leader)[1].ID(), MemberReport{Applied: 1, Sealed: true})
		require.Zero(t, leader.Status().FailureTolerance(), "nobody else could lead")
	})
}

// A node that lags far behind is not ready after its first contact with the leader, although it has
// applied everything up to its own commit index.
func TestLaggingNodeIsNotReadyUntilCaughtUp(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("x")
		m := c.others(c.leader())[0]
		m.caughtUp.Store(false)
		require.False(t, m.caughtUpCheck(Status{AppliedIndex: 5, CommitIndex: 5}, 0).OK)
		check := m.caughtUpCheck(Status{AppliedIndex: 5, CommitIndex: 5}, 1<<40)
		require.False(t, check.OK)
		require.Equal(t, "applied 5 of 1099511627776 log entries", check.Detail)
		require.True(t, m.caughtUpCheck(Status{AppliedIndex: 1 << 40}, 1<<40).OK)
		require.True(t, m.caughtUpCheck(Status{}, 1<<40).OK, "stays so")
	})
}

// Callers are not redirected to a sealed Raft leader without a session.
func TestReadinessOfALeaderWithoutASession(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		announce(t, c)
		m := c.leader()
		view := m.View()
		term := view.Meta().GetSession()
		require.True(t, inSession(view, Status{NodeID: "other", ElectedID: m.ID(), Term: term}))
		require.False(t, inSession(view, Status{NodeID: "other", ElectedID: m.ID(), Term: term + 1}))
		require.False(t, inSession(view, Status{NodeID: "other", ElectedID: "third", Term: term}))
		require.False(t, inSession(view, Status{NodeID: m.ID(), ElectedID: m.ID(), Term: term}))
		require.False(t, inSession(view, Status{NodeID: "other"}))
	})
}

// The status of a single sealed node is consistent: elected, but without a session and without lag.
func TestReadinessOfASingleSealedNode(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.sealer.seal("no key file")
		m.up()
		require.NoError(t, m.Bootstrap([]raft.Server{
			{ID: raft.ServerID(m.ID()), Address: raft.ServerAddress(m.address)},
		}))
		eventually(t, "it is elected", func() bool { return m.Status().ElectedID == m.ID() })
		s := m.Status()
		require.False(t, s.IsLeader)
		require.Empty(t, s.LeaderID)
		require.Empty(t, s.LeaderAPI)
		details := make(map[string]string)
		for _, c := range m.Checks() {
			details[c.Name] = c.Detail
		}
		require.Equal(t, m.ID()+" was elected but has no leadership session: no key file", details["leader"])
		require.Contains(t, details["caught-up"], "waiting for a leader")
		require.NotContains(t, details["caught-up"], " of 0 ")
	})
}

func TestLeaderDetailNamesTheLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.up()
		for want, s := range map[string]Status{
			"no leader known": {},
			"led by n2":       {LeaderID: "n2", ElectedID: "n2", LeaderAPI: "http://x"},
			"leader n2 has not announced its URL yet":                {LeaderID: "n2", ElectedID: "n2"},
			"n2 was elected but has no leadership session yet":       {ElectedID: "n2"},
			"n1 was elected but has no leadership session: starting": {NodeID: "n1", ElectedID: "n1"},
		} {
			require.Equal(t, want, m.leaderDetail(s))
		}
	})
}

func TestFailureToleranceFollowsTheQuorum(t *testing.T) {
	t.Parallel()
	for voters, want := range []int{0, 0, 0, 1, 1, 2, 2, 3} {
		s := Status{Peers: []Peer{{ID: "learner", Silent: true}}}
		for range voters {
			s.Peers = append(s.Peers, Peer{Voter: true, Lag: -1})
		}
		for silent := range voters + 1 {
			if silent > 0 {
				s.Peers[silent].Silent = true
			}
			require.Equal(t, max(0, want-silent), s.FailureTolerance(), "%d voters, %d silent", voters, silent)
		}
	}
}

// A rolling restart continues when a node is ready, and may make it the leader.
func TestRestartedNodeIsCaughtUpOnlyWithItsState(t *testing.T) {
	t.Parallel()
	// This test runs in real time, because its last loop never waits. Elections do not disturb it.
	c := newCluster(t, 3)
	const writes = 500
	for i := range writes {
		c.done(strconv.Itoa(i))
	}
	m := c.others(c.leader())[0]
	m.down()
	c.done("last")
	m.up()
	for began := time.Now(); !m.CaughtUp().OK; runtime.Gosched() { // polling would miss the moment
		require.Less(t, time.Since(began), patience)
	}
	require.NotNil(t, m.View().Member(strconv.Itoa(writes-1)))
}

// forgetfulLog refuses entries at once, so that its disk shows no sign of a fault.
type forgetfulLog struct {
	consensus.DiskLog

	refuses *atomic.Bool
}

func (l forgetfulLog) StoreLogs(logs []*raft.Log) error {
	if l.refuses.Load() {
		return context.Canceled
	}
	return l.DiskLog.StoreLogs(logs)
}

func TestNodeThatSeesNoCommitIsNotReady(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		refuses := map[*member]*atomic.Bool{}
		c := newCluster(t, 3, func(m *member) {
			own := new(atomic.Bool)
			refuses[m] = own
			m.cfg.TickInterval = time.Second
			m.cfg.CommitTimeout = time.Hour
			m.cfg.wrapLog = func(l consensus.DiskLog) consensus.DiskLog { return forgetfulLog{l, own} }
		})
		leader := c.leader()
		followers := c.others(leader)
		passing := func() [3]bool {
			return [3]bool{
				leader.passes(CommitsCheck), followers[0].passes(CommitsCheck), followers[1].passes(CommitsCheck),
			}
		}
		<-time.After(3 * commitTimeouts * rafttest.HeartbeatTimeout)
		require.Equal(t, [3]bool{true, true, true}, passing())

		refuses[followers[0]].Store(true)
		eventually(t, "one follower applies nothing", func() bool { return passing() == [3]bool{true, false, true} })
		refuses[followers[1]].Store(true)
		eventually(t, "nothing commits", func() bool { return passing() == [3]bool{} })

		refuses[followers[0]].Store(false)
		refuses[followers[1]].Store(false)
		eventually(t, "all commit again", func() bool { return passing() == [3]bool{true, true, true} })
	})
}

func TestReadinessLogReportsLastingFailures(t *testing.T) {
	t.Parallel()
	r := readinessLog{failing: make(map[string]int), logged: make(map[string]string)}
	for i, step := range []struct {
		check Check
		want  readinessEvent
	}{
		{Check{Name: "leader", OK: false}, eventNone}, // a change of leader
		{Check{Name: "leader", OK: true}, eventNone},
		{Check{Name: "unsealed", OK: false, Detail: "wrong key"}, eventNone},
		{Check{Name: "unsealed", OK: false, Detail: "wrong key"}, eventFails},
		{Check{Name: "leader", OK: true}, eventNone},
		{Check{Name: "unsealed", OK: false, Detail: "wrong key"}, eventNone}, // already logged
		{Check{Name: "unsealed", OK: true}, eventRecovered},
		{Check{Name: "unsealed", OK: true}, eventNone},
	} {
		require.Equal(t, step.want, r.observe(step.check), "step %d", i)
	}
}
