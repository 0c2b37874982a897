package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestSlowControllerStopsNoStarvedNode(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		slow := ControllerFunc("slow", func(context.Context, *Session) error { <-release; return nil })
		var starved atomic.Bool
		c := newCluster(t, 3, func(m *member) {
			m.controllers = []Controller{slow}
			m.cfg.starved = starved.Load
		})
		old := c.leader()
		starved.Store(true)
		c.isolate(old, true)
		<-time.After(3 * old.cfg.CommitTimeout)
		require.Empty(t, old.Failed())
		starved.Store(false)
		require.ErrorIs(t, <-old.Failed(), errStuck)
	})
}

func TestSlowLeaderSurvivesFailedTicks(t *testing.T) {
	t.Parallel()
	for name, leader := range map[string]struct {
		starved      bool
		otherEntries uint64
	}{
		"lacks processor time":  {starved: true},
		"commits other entries": {otherEntries: 1},
	} {
		timetest.Run(t, func(t *testing.T) {
			s, end := unprocessedSession(t)
			defer end()
			s.node.cfg.starved = func() bool { return leader.starved }
			go s.tick(t.Context())
			for range 10 {
				<-s.queue
				s.node.replica.applied.Add(leader.otherEntries)
				<-time.After(s.node.cfg.CommitTimeout)
				require.Empty(t, s.node.failed, name)
			}
		})
	}
}

func TestLackOfProcessorTimeIsReported(t *testing.T) {
	t.Parallel()
	require.True(t, processorCheck(0.25).OK)
	require.Equal(t, Check{Name: "processor", Detail: "waiting for CPU 75 % of the time"}, processorCheck(0.75))
}

func TestNodeThatReplaysItsLogIsNotStuck(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		for range 10 {
			c.done("x")
		}
		m := c.leader()
		m.replica.applied.Store(0)
		stuck := make(chan bool, 1)
		go func() { stuck <- m.isStuck(nil) }()
		apply := func(entries int) {
			for range entries {
				<-time.After(m.cfg.CommitTimeout / 3)
				m.replica.applied.Add(1)
			}
		}
		apply(10)
		require.Empty(t, stuck)
		apply(20)
		require.Len(t, stuck, 1, "later entries must excuse nothing")
	})
}
