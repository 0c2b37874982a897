package page

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func exampleGrid(last ...wire.EpochCell) wire.EpochGrid {
	start := time.Date(2027, time.January, 4, 10, 0, 0, 0, time.UTC)
	cells := make([]wire.EpochCell, 64)
	copy(cells[64-len(last):], last)
	pod := wire.ObjectHealth{
		Kind:      wire.ObjectKindPod,
		Namespace: "a",
		Name:      `"><b>`,
		Health:    wire.Health{State: "of-a-later-version"},
	}
	return wire.EpochGrid{
		FirstEpoch: 1000, Start: start, EpochSeconds: 60, TotalRows: 3,
		Rows: []wire.EpochRow{{Object: pod, Source: wire.EpochSourceChain, Summary: "A sentence.", Cells: cells}},
		Leaders: []wire.LeaderSpan{
			{Name: "n1", Since: start.Add(-time.Hour)},
			{Name: "n2", Since: start.Add(16 * time.Minute)},
			{Name: "n3", Since: start.Add(52 * time.Minute)},
		},
	}
}

func TestGridLeadersAlignWithTheirCells(t *testing.T) {
	t.Parallel()
	drawn := newGrid(exampleGrid())
	require.Equal(t, []leaderSpan{
		{"n1", "n1 from 2027-01-04 09:00:00 UTC", "0.00%", "25.00%", false},
		{"n2", "n2 from 2027-01-04 10:16:00 UTC", "25.00%", "56.25%", true},
		{"n3", "n3 from 2027-01-04 10:52:00 UTC", "81.25%", "18.75%", true},
	}, drawn.Wide.Terms)
	require.Equal(t, []leaderSpan{
		{"n2", "n2 from 2027-01-04 10:16:00 UTC", "0.00%", "50.00%", false},
		{"n3", "n3 from 2027-01-04 10:52:00 UTC", "50.00%", "50.00%", true},
	}, drawn.Narrow.Terms)
}

func TestCellsAreFilledInProportion(t *testing.T) {
	t.Parallel()
	for want, cell := range map[string]wire.EpochCell{
		"is-done":          {State: wire.EpochStateDone, Attested: 199, Expected: 200},
		"is-done fill-9":   {State: wire.EpochStateDone, Attested: 7, Expected: 8},
		"is-partly fill-9": {State: wire.EpochStatePartly, Attested: 9_700, Expected: 10_000},
		"is-partly fill-5": {State: wire.EpochStatePartly, Attested: 100, Expected: 200},
		"is-partly fill-1": {State: wire.EpochStatePartly, Attested: 1, Expected: 200},
		"is-missed":        {State: wire.EpochStateMissed, Expected: 200},
		"is-running":       {State: wire.EpochStateRunning, Attested: 100, Expected: 200},
	} {
		require.Equal(t, want, cellClass(cell))
	}
}

func TestGridBeginsWithWhatIsKnownAndFoldsTheRest(t *testing.T) {
	t.Parallel()
	g := exampleGrid(wire.EpochCell{State: wire.EpochStateDone}, wire.EpochCell{State: wire.EpochStateRunning})
	unknown := slices.Repeat([]wire.EpochCell{{State: wire.EpochStateUnknown}}, 64)
	copy(g.Rows[0].Cells[:62], unknown)
	g.Rows[0].Cells[0].Forgotten = true
	g.Rows = append(g.Rows, wire.EpochRow{Cells: unknown}, wire.EpochRow{Cells: unknown})
	var page strings.Builder
	require.NoError(t, templates().ExecuteTemplate(&page, "grid", newGrid(g)))
	require.Equal(t, 2, strings.Count(page.String(), `title="Epoch `))
	require.Contains(t, page.String(), `title="Epoch 1,062, 2027-01-04 11:02:00 UTC: done"`)
	require.Contains(t, page.String(), "No epoch is known of 2 other rows")
	require.Contains(t, page.String(), "This node has restarted")
	require.NotContains(t, page.String(), "more row")
}

func TestGridSaysInWordsWhatItDraws(t *testing.T) {
	t.Parallel()
	partly := wire.EpochCell{
		State: wire.EpochStatePartly, Source: wire.EpochSourceChain, Attested: 3, Expected: 4, Blocks: 2, LostBlocks: 1,
	}
	var page strings.Builder
	require.NoError(t, templates().ExecuteTemplate(&page, "grid", newGrid(exampleGrid(partly))))
	for _, text := range []string{
		`class="is-partly fill-8 lost" title="Epoch 1,063, 2027-01-04 11:03:00 UTC: ` +
			`partly done, 3 of 4 attestations on chain, 2 blocks, 1 lost block"`,
		`title="Epoch 1,000, 2027-01-04 10:00:00 UTC: not known"`, `aria-label="A sentence."`, `>Not known</span>`,
		"<strong>75 %</strong> on chain", "“On chain” counts", `<a href="/ui/epochs">2 more rows</a>`,
	} {
		require.Contains(t, page.String(), text)
	}
	require.NotRegexp(t, "<b>|style=|“Signed”", page.String())
	require.Nil(t, newGrid(wire.EpochGrid{}))
}
