package consensus

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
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
	require.Contains(t, design, "hashicorp/raft from "+version, "check the assumptions for the new version")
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
		leader := c.leader()
		heartbeats := &c.others(leader)[0].trans.heartbeats
		term := leader.CurrentTerm()
		eventually(t, "no heartbeat", func() bool { return heartbeats.lastOf(term) != nil })
		for range 100 {
			before := heartbeats.lastOf(term)
			<-time.After(rafttest.HeartbeatTimeout / 4) // That leaves some time for the network.
			require.NotSame(t, before, heartbeats.lastOf(term))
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
type fillableStable struct{ raft.StableStore }

const fullAt = 100

func (s fillableStable) SetUint64(name []byte, term uint64) error {
	if term >= fullAt {
		return errFull
	}
	return s.StableStore.SetUint64(name, term)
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
