package consensus

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// These tests cover the assumptions of DESIGN.md that no other test does.

func TestDesignNamesTheLibraryVersionAndTestsThatExist(t *testing.T) {
	t.Parallel()
	read := func(pattern string) string {
		files, err := filepath.Glob(pattern)
		require.NoError(t, err)
		var all []byte
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			all = append(all, text...)
		}
		return string(all)
	}
	design := read("DESIGN.md")
	version := regexp.MustCompile(`hashicorp/raft (v\S+)`).FindStringSubmatch(read("../../../go.mod"))[1]
	require.Contains(t, design, "hashicorp/raft stays at "+version, "check the assumptions for the new version")
	name := regexp.MustCompile(`Test[A-Z]\w+`)
	require.Subset(t, name.FindAllString(read("*_test.go")+read("../../*_test.go"), -1), name.FindAllString(design, -1))
}

func TestLibraryReportsItsLastEntry(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		last := position{leader.CurrentTerm(), leader.LastIndex()}
		m := c.others(leader)[0]
		require.Equal(t, last, m.lastEntry())

		require.NoError(t, m.Snapshot().Error())
		c.isolate(m, true)
		m.down()
		require.NoError(t, m.cfg.Log.DeleteRange(1, last.index))
		m.up()
		require.Equal(t, last, m.lastEntry(), "only the snapshot has the entry")
	})
}

func TestHeartbeatsOfTheLibraryAreNeverLate(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		w := c.others(c.leader())[0].detector
		last := func() time.Duration {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.leader.heartbeats.last
		}
		for range 100 {
			before := last()
			<-time.After(rafttest.HeartbeatTimeout / 4) // That leaves some time for the network.
			require.Greater(t, last(), before)
		}
	})
}

func TestIdleLeaderKeepsItsPipelines(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		leader := c.leader()
		pipelinesAfterWrite := func() map[*pipeline]bool {
			require.NoError(t, leader.Barrier(patience).Error())
			<-time.After(10 * rafttest.HeartbeatTimeout)
			for _, m := range c.others(leader) {
				require.Equal(t, leader.LastIndex(), m.CommitIndex())
			}
			leader.trans.mu.Lock()
			defer leader.trans.mu.Unlock()
			return maps.Clone(leader.trans.pipelines)
		}
		before := pipelinesAfterWrite()
		require.Len(t, before, 2)
		require.True(t, maps.Equal(before, pipelinesAfterWrite()))
	})
}

// fillableStable cannot store a term from fullAt on.
type fillableStable struct{ VoteStore }

const fullAt = 100

func (s fillableStable) SetUint64(name []byte, term uint64) error {
	if term >= fullAt {
		return errFull
	}
	return s.VoteStore.SetUint64(name, term)
}

func TestTermThatCannotBeStoredIsNeverAccepted(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) { m.cfg.Stable = fillableStable{m.cfg.Stable} })
		m := c.others(c.leader())[0]
		c.isolate(m, true)
		from, _, _ := twoTransports(t)
		accepts := func(term uint64) bool {
			q := &raft.AppendEntriesRequest{RPCHeader: stranger(), Term: term}
			var a raft.AppendEntriesResponse
			return from.AppendEntries(raft.ServerID(m.cfg.ID), raft.ServerAddress(m.address), q, &a) == nil && a.Success
		}
		require.True(t, accepts(fullAt-1))
		require.False(t, accepts(fullAt))
		require.EqualValues(t, fullAt-1, m.CurrentTerm())
	})
}

type countedStable struct {
	VoteStore

	writes *atomic.Int32
}

func (s countedStable) SetUint64(name []byte, v uint64) error {
	s.writes.Add(1)
	return s.VoteStore.SetUint64(name, v)
}

func (s countedStable) SetVote(term uint64, candidate []byte) error {
	s.writes.Add(1)
	return s.VoteStore.SetVote(term, candidate)
}

func TestVoteIsStoredInOneWriteBeforeItIsGranted(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, _ := stableLeader(t)
		m := c.members[2]
		c.isolate(m, true)
		var writes atomic.Int32
		m.cfg.Stable = countedStable{m.cfg.Stable, &writes}
		grantsAfterRestart := func(candidate string) bool {
			m.down()
			m.up()
			from, _, _ := twoTransports(t)
			q := &raft.RequestVoteRequest{RPCHeader: stranger(), Term: 9, LastLogTerm: 8}
			q.ID = []byte(candidate)
			var a raft.RequestVoteResponse
			require.NoError(t, from.RequestVote(raft.ServerID(m.cfg.ID), raft.ServerAddress(m.address), q, &a))
			return a.Granted
		}
		require.True(t, grantsAfterRestart("n1"))
		require.False(t, grantsAfterRestart("n2"))
		require.True(t, grantsAfterRestart("n1"))
		require.EqualValues(t, 2, writes.Load(), "the term, and the vote")
	})
}
