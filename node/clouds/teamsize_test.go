package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestMembersOfAllTeamsFillACloud(t *testing.T) {
	t.Parallel()
	w := &clusterWorker{teamSizes: make(map[rowKey]map[string]int)}
	row := &fsmpb.Certificate{}
	for _, inData := range []int{0, 1, 0} {
		w.countMembers(row, &accountRoster{
			teams:   map[string]string{"a": "web", "b": "data"},
			members: map[string][]string{"web": make([]string, MaxMembers-1), "data": make([]string, inData)},
		})
		row.Remarks = w.teamFullRemarks(row)
		require.Equal(t, inData == 1, IsFull(row))
	}
}
