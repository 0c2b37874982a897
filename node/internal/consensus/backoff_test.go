package consensus

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// starve makes nodes believe that they lack processor time, until the returned function is called
// or the test ends.
func starve(t *testing.T, nodes ...*Raft) (end func()) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	go func() {
		for sleep.For(ctx, rafttest.HeartbeatTimeout/4) == nil {
			for _, n := range nodes {
				n.processor.tick(rafttest.HeartbeatTimeout/ticksPerTimeout, time.Second)
			}
		}
	}()
	<-time.After(rafttest.HeartbeatTimeout)
	return end
}

func newStarvedCluster(t *testing.T) (c *testCluster, end func()) {
	t.Helper()
	c = newCluster(t, 3)
	c.done("first")
	return c, starve(t, c.members[0].Raft, c.members[1].Raft, c.members[2].Raft)
}

func TestTimeoutsGrowAfterLateElectionsAndRelax(t *testing.T) {
	t.Parallel()
	terms := slowTerms{heartbeatTimeout: time.Second, patience: 1}
	for _, step := range []struct {
		second int64
		term   uint64
		late   bool
		want   int64
		why    string
	}{
		{0, 2, true, 1, "the first late leader"},
		{1, 2, true, 1, "the same leader"},
		{2, 3, false, 1, "the election has helped"},
		{20, 3, true, 1, "late long after its election"},
		{22, 4, true, 2, "the successor is late too"},
		{23, 4, true, 2, "a term counts once"},
		{25, 6, true, 4, "the next successor is late too"},
		{27, 7, true, 4, "the limit"},
		{86, 7, false, 4, "too early to relax"},
		{87, 7, false, 2, "relaxes"},
		{147, 7, false, 1, "relaxes again"},
		{300, 7, false, 1, "stays"},
	} {
		require.Equal(t, step.want, terms.observe(time.Unix(step.second, 0), step.term, step.late), step.why)
	}
}

func TestStarvationNeedsRepeatedStalls(t *testing.T) {
	t.Parallel()
	const interval = 50 * time.Millisecond
	n := &Raft{}
	n.processor.tick(interval, 10*time.Second)
	require.False(t, n.Starved())
	require.Less(t, n.ProcessorWaitShare(), 0.05)
	for range 100 {
		n.processor.tick(interval, 3*interval)
	}
	require.True(t, n.Starved())
	require.InDelta(t, 0.75, n.ProcessorWaitShare(), 0.005)
	for range 2 * waitPeriod / interval {
		n.processor.tick(interval, time.Millisecond)
	}
	require.False(t, n.Starved())
	require.Less(t, n.ProcessorWaitShare(), 0.05)
}

// Whichever node leads is silent for most of a timeout, again and again, as if the load followed
// it.
func TestLoadThatFollowsTheLeaderCausesFewElections(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("first")
		before := c.leader().CurrentTerm()
		for range 30 {
			leader := c.leader()
			<-time.After(rafttest.HeartbeatTimeout * 6 / 10)
			c.isolate(leader, true)
			<-time.After(rafttest.HeartbeatTimeout * 5 / 10)
			c.isolate(leader, false)
		}
		elections := c.leader().CurrentTerm() - before
		require.Positive(t, elections, "the first late leader must be replaced")
		require.LessOrEqual(t, elections, uint64(5))
	})
}

func TestStarvedNodesOutlastSilenceUntilTheyRecover(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, end := newStarvedCluster(t)
		leader := c.leader()
		term := leader.CurrentTerm()
		interrupt := func() {
			c.isolate(leader, true)
			<-time.After(rafttest.HeartbeatTimeout * 13 / 10)
			c.isolate(leader, false)
			c.done("next")
		}
		interrupt()
		require.Equal(t, term, c.leader().CurrentTerm())
		end()
		<-time.After((lateWindow + 1) * rafttest.HeartbeatTimeout)
		interrupt()
		require.Greater(t, c.leader().CurrentTerm(), term)
	})
}

func TestExtendedLeaseConfirmsNothingAndEnds(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, _ := newStarvedCluster(t)
		old := c.leader()
		c.isolate(old, true)
		began := time.Now()
		written := make(chan error)
		go func() {
			err := old.propose(t.Context(), "alone")
			written <- err
		}()
		reads := old.NewReadIndex(old.CurrentTerm())
		defer reads.Close()
		_, confirmed := reads.Confirm(t.Context(), time.After(rafttest.LeaseTimeout))
		require.False(t, confirmed)
		require.Error(t, <-written)
		require.NotEqual(t, raft.Leader, old.State())
		require.False(t, c.leader(old).hasApplied("alone"))
		require.Less(t, time.Since(began), (maxPatience+2)*rafttest.HeartbeatTimeout)
	})
}

func TestCrashedLeaderIsReplacedDespiteLongTimeouts(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, _ := newStarvedCluster(t)
		c.leader().down()
		began := time.Now()
		next := c.leader()
		require.Less(t, time.Since(began), rafttest.HeartbeatTimeout/2)
		require.Equal(t, rafttest.HeartbeatTimeout, next.ReloadableConfig().HeartbeatTimeout,
			"its heartbeats would be rare")
	})
}

func TestShortDelaysAddUpToStarvation(t *testing.T) {
	t.Parallel()
	const interval = 50 * time.Millisecond
	for delay, starved := range map[time.Duration]bool{20 * time.Millisecond: false, 40 * time.Millisecond: true} {
		var w processorWaits
		for range 100 {
			w.tick(interval, delay)
		}
		require.Equal(t, starved, w.starved(), delay)
	}
}

func TestStallIsNoticedBeforeItsTick(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		var w processorWaits
		w.tick(50*time.Millisecond, 0)
		require.False(t, w.stalledRecently())
		<-time.After(300 * time.Millisecond)
		require.True(t, w.stalledRecently())
	})
}
