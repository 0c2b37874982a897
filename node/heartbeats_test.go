package node

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestWhenLeaderIsLate(t *testing.T) {
	t.Parallel()
	// Heartbeats come every 100 ms until 3000, except during the gaps. The follower is stalled during its own gaps.
	type gap struct{ from, to int }
	for name, test := range map[string]struct {
		leader, own []gap
		late        bool
	}{
		"steady":                       {},
		"one stall":                    {leader: []gap{{2500, 2900}}},
		"two stalls":                   {leader: []gap{{2000, 2300}, {2600, 2900}}, late: true},
		"two stalls far apart":         {leader: []gap{{600, 900}, {2600, 2900}}},
		"two stalls of all nodes":      {leader: []gap{{2000, 2300}, {2600, 2900}}, own: []gap{{2000, 2300}, {2600, 2900}}},
		"silent":                       {leader: []gap{{2500, 3100}}, late: true},
		"almost silent":                {leader: []gap{{2600, 3100}}},
		"silent for long":              {leader: []gap{{500, 3100}}},
		"all nodes have just woken up": {leader: []gap{{2000, 3100}}, own: []gap{{2000, 3000}}},
		"only the question woke up":    {leader: []gap{{2000, 3100}}, own: []gap{{2000, 3100}}},
	} {
		h := &heartbeats{timeout: 500 * time.Millisecond}
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("a")}, Term: 2}
		start := time.Now()
		var now time.Time
		for ms := 0; ms <= 3000; ms += 100 {
			now = start.Add(time.Duration(ms) * time.Millisecond)
			during := func(g gap) bool { return g.from < ms && ms < g.to }
			if !slices.ContainsFunc(test.leader, during) {
				h.received(heartbeat, now)
			}
			if !slices.ContainsFunc(test.own, during) {
				h.running(now)
			}
		}
		require.Equal(t, test.late, h.lateLeader(2, now) == "a", name)
		require.Empty(t, h.lateLeader(3, now), "%s: delays of an earlier term count", name)
	}
}
