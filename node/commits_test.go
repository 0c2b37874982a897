package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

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
			return [3]bool{leader.passes(CommitsCheck), followers[0].passes(CommitsCheck), followers[1].passes(CommitsCheck)}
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
