package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRowThatMissesDutiesIsAConcernBeforeItsItem(t *testing.T) {
	t.Parallel()
	for state, want := range map[HealthState]string{
		HealthStateFailing: "Not all validators work", HealthStateDegraded: "Not all validators work",
		HealthStateWorking: "", HealthStateWaiting: "",
	} {
		row := EpochRow{Object: ObjectHealth{Health: Health{State: state}}}
		o := Overview{Cluster: ClusterFigures{Leader: "a"}, Grid: EpochGrid{Rows: []EpochRow{row}}}
		require.Equal(t, want, o.Concern(), state)
	}
}
