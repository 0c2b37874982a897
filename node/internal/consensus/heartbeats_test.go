package consensus

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestWhenLeaderIsLate(t *testing.T) {
	t.Parallel()
	// Heartbeats come every 100 ms until 3000, except during the gaps. The follower is stalled during its own gaps, and
	// makes only every third tick if it is slow. The heartbeat timeout is 500 ms.
	type gap struct{ from, to int }
	for name, test := range map[string]struct {
		leader, own []gap
		slow, late  bool
	}{
		"steady":                       {},
		"one stall":                    {leader: []gap{{2500, 2900}}},
		"two stalls":                   {leader: []gap{{2000, 2300}, {2600, 2900}}, late: true},
		"two stalls far apart":         {leader: []gap{{600, 900}, {2600, 2900}}},
		"two stalls of all nodes":      {leader: []gap{{2000, 2300}, {2600, 2900}}, own: []gap{{2000, 2300}, {2600, 2900}}},
		"all nodes are slow":           {leader: []gap{{2000, 2300}, {2600, 2900}}, slow: true},
		"silent":                       {leader: []gap{{2400, 3100}}, late: true},
		"almost silent":                {leader: []gap{{2600, 3100}}},
		"silent for long":              {leader: []gap{{500, 3100}}},
		"all nodes have just woken up": {leader: []gap{{2000, 3100}}, own: []gap{{2000, 3000}}},
		"only the question woke up":    {leader: []gap{{2000, 3100}}, own: []gap{{2000, 3100}}},
	} {
		h := &heartbeats{}
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("a")}, Term: 2}
		for ms := 0; ms <= 3000; ms += 50 {
			during := func(g gap) bool { return g.from < ms && ms < g.to }
			if !slices.ContainsFunc(test.own, during) && (!test.slow || ms%150 == 0) {
				h.tick()
			}
			if !slices.ContainsFunc(test.leader, during) && ms%100 == 0 {
				h.received(heartbeat)
			}
		}
		require.Equal(t, test.late, h.lateLeader(2) == "a", name)
		require.Empty(t, h.lateLeader(3), "%s: delays of an earlier term count", name)
	}
}
