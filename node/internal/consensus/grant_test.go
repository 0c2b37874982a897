package consensus

import (
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestVoterPrefersTheBetterCandidate(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, _ := stableLeader(t)
		w := c.members[1].detector
		// The leader's request for a vote can arrive after its first entry. The voter then yields
		// to it for a while.
		<-time.After(w.timeout)
		w.mu.Lock()
		defer w.mu.Unlock()
		own := w.lastEntry()
		newer := position{own.term, own.index + 1}
		require.False(t, w.prefers("n3", own), "its log can still grow")
		w.leader.abandonedAt = time.Now()
		require.True(t, w.prefers("n3", own))
		require.False(t, w.prefers("n3", position{own.term, own.index - 1}))
		require.False(t, w.allowsElectionBy("n1"), "the abandoned leader")

		w.leader.competedAt = time.Now()
		require.False(t, w.prefers("n3", own), "this node competes too, and ranks first")
		require.True(t, w.prefers("n0", own))
		require.True(t, w.prefers("n3", newer))

		w.leader.yieldTo("n3")
		require.False(t, w.prefers("n0", newer), "a second asker")
		require.False(t, w.allowsElectionBy("n0"))
		w.received = newer
		require.False(t, w.prefers("n3", own), "an entry is still being written")
		w.leader.stoodAt = time.Now()
		require.False(t, w.prefers("n3", newer), "it stands itself")
	})
}

func TestPreVoteIsDeniedDuringAnElectionOrDiskStall(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, _ := stableLeader(t)
		m := c.members[1]
		allows := func() bool {
			m.detector.mu.Lock()
			defer m.detector.mu.Unlock()
			return m.detector.allowsElectionBy("n3")
		}
		<-time.After(m.cfg.HeartbeatTimeout)
		require.True(t, allows())
		m.stable.write(func() error {
			require.False(t, allows())
			return nil
		})
		require.False(t, allows(), "the candidate may be about to win")
		<-time.After(m.cfg.HeartbeatTimeout / 2)
		require.NoError(t, m.waits.timed(1, func() error {
			require.True(t, allows())
			<-time.After(m.cfg.HeartbeatTimeout)
			require.False(t, allows())
			return nil
		}))
	})
}

func TestVoteIsNotDeniedForLeaderThatIsOverdue(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, _ := stableLeader(t)
		m := c.members[1]
		passesAsTransfer := func() bool {
			q := &raft.RequestVoteRequest{RPCHeader: stranger(), Term: 3}
			return !m.detector.intercept(raft.RPC{Command: q}) && q.LeadershipTransfer
		}
		require.False(t, passesAsTransfer())
		c.isolate(m, true)
		<-time.After(m.cfg.HeartbeatTimeout / 2)
		require.True(t, passesAsTransfer())
	})
}

func TestSlowFirstConnectionIsNoSilence(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.leader()
		next := c.others(old)[0]
		gate := rafttest.NewGate()
		for _, m := range c.others(next) {
			c.wires.AddGate(m.address, next.address, gate)
		}
		<-time.After(rafttest.HeartbeatTimeout)
		gate.Set(true, false)
		c.electNow(next)
		term := next.CurrentTerm()
		<-time.After(3 * rafttest.HeartbeatTimeout)
		gate.Set(false, false)
		require.Equal(t, term, c.leader().CurrentTerm())
	})
}

func TestOwnPauseDoesNotCountAgainstTheLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		var w processorWaits
		w.tick(50*ms, 0)
		for _, counted := range []time.Duration{50 * ms, 50 * ms, 250 * ms} {
			// The third pause counts for longer, because the process is by then taken to be
			// starved.
			before := w.now()
			<-time.After(time.Minute)
			require.Equal(t, counted, w.now()-before)
			w.tick(50*ms, time.Minute)
		}
	})
}

// slowSnapshots lets a test act while the library starts.
type slowSnapshots struct {
	raft.SnapshotStore

	whileListing func()
}

func (s slowSnapshots) List() ([]*raft.SnapshotMeta, error) {
	s.whileListing()
	return s.SnapshotStore.List()
}

// The library would grant this pre-vote, because it knows no leader yet.
func TestStartingVoterDoesNotFindAHealthyLeaderDown(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		asker := c.members[1]
		voter := c.members[2]
		voter.down()
		asker.trans.CloseStreams()
		q := asker.markedRequest(leaderDownAddress, leader.CurrentTerm()+1)
		q.LastLogTerm = leader.CurrentTerm()
		q.LastLogIndex = leader.LastIndex()
		var answers <-chan raft.RequestPreVoteResponse
		voter.cfg.Snapshots = slowSnapshots{voter.cfg.Snapshots, sync.OnceFunc(func() {
			answers = asker.startRequest(raft.Server{
				ID:      raft.ServerID(voter.cfg.ID),
				Address: raft.ServerAddress(voter.address),
			}, q)
			<-time.After(rafttest.HeartbeatTimeout / 2)
		})}

		voter.up()

		answer, answered := <-answers
		require.True(t, answered)
		require.False(t, answer.Granted)
		v, _ := verdictIn(answer)
		require.Equal(t, healthy, v)
	})
}
