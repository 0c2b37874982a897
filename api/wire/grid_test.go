package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPercentageOfFinishedEpochsNeverRoundsUp(t *testing.T) {
	t.Parallel()
	uncounted := []EpochCell{
		{State: EpochStateRunning, Attested: 1, Expected: 400},
		{State: EpochStatePaused},
		{State: EpochStateUnknown, Attested: 400, Expected: 400},
	}
	for want, cells := range map[string][]EpochCell{
		"":       nil,
		"100 %":  {{State: EpochStateDone, Attested: 8, Expected: 8}},
		"99.9 %": {{State: EpochStateDone, Attested: 99_999, Expected: 100_000}},
		"12.5 %": {{State: EpochStatePartly, Attested: 2, Expected: 8}, {State: EpochStateMissed, Expected: 8}},
		"0 %":    {{State: EpochStateMissed, Expected: 8}},
		"20 %":   {{State: EpochStateDone, Attested: 2, Expected: 2}, {State: EpochStatePaused, Expected: 8}},
	} {
		require.Equal(t, want, EpochRow{Cells: append(cells, uncounted...)}.Percentage())
	}
}

func TestCondensedGridHidesOnlyWhatIsNotKnown(t *testing.T) {
	t.Parallel()
	row := func(name string, health HealthState, states ...EpochState) EpochRow {
		r := EpochRow{Object: ObjectHealth{Name: name, Health: Health{State: health}}}
		for _, state := range states {
			r.Cells = append(r.Cells, EpochCell{State: state})
		}
		return r
	}
	const unknown = EpochStateUnknown
	g := EpochGrid{FirstEpoch: 10, Start: time.Unix(0, 0), EpochSeconds: 384, Rows: []EpochRow{
		row("dead", HealthStateFailing, unknown, unknown, unknown),
		row("unseen", HealthStateUnknown, unknown, unknown, unknown),
		row("late", HealthStateWorking, unknown, unknown, EpochStateRunning),
		row("early", HealthStateWorking, unknown, EpochStateDone, unknown),
	}}
	shown, blank := g.Condensed()
	require.Equal(t, EpochGrid{FirstEpoch: 11, Start: time.Unix(384, 0), EpochSeconds: 384, Rows: []EpochRow{
		row("dead", HealthStateFailing, unknown, unknown),
		row("late", HealthStateWorking, unknown, EpochStateRunning),
		row("early", HealthStateWorking, EpochStateDone, unknown),
	}}, shown)
	require.Equal(t, []ObjectHealth{g.Rows[1].Object}, blank)
	require.Len(t, g.Rows[0].Cells, 3, "the overview's grid is shared, and must not change")
}
