package node

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestLeaderIsLateOnlyWithoutPromptMajority(t *testing.T) {
	t.Parallel()
	// Each list has the times of a member's answers in milliseconds. The test looks at 3000.
	steady := []int{2700, 2800, 2900, 3000}
	twice := []int{2400, 2700, 3000}
	for name, test := range map[string]struct {
		a, b []int
		late bool
	}{
		"steady":                    {steady, steady, false},
		"one stall":                 {[]int{2500, 2600, 3000}, []int{2500, 2600, 3000}, false},
		"two stalls":                {twice, twice, true},
		"two stalls far apart":      {[]int{0, 300, 3000}, []int{0, 300, 3000}, false},
		"one member is late":        {twice, steady, false},
		"one is late, one is dead":  {twice, []int{100}, true},
		"none has answered so far":  {nil, nil, false},
		"one is dead, one is quick": {nil, steady, false},
	} {
		start := time.Now()
		l := &lateness{timeout: 500 * time.Millisecond}
		for id, times := range map[raft.ServerID][]int{"a": test.a, "b": test.b} {
			for _, ms := range times {
				l.answered(id, 2, start.Add(time.Duration(ms)*time.Millisecond))
			}
		}
		members := []raft.Server{{ID: "a"}, {ID: "b"}}
		now := start.Add(3 * time.Second)
		require.Equal(t, test.late, l.lacksMajority(members, 1, 2, now), name)
		require.False(t, l.lacksMajority(members, 1, 3, now), "%s: delays of an earlier term count", name)
	}
}
