package wire

import (
	"slices"
	"strconv"
	"time"
)

// Percentage returns how many of the attestations in the row's finished epochs were made, such as
// "99.7 %", or "" if none was due. It rounds down, so that 100 % means that none was lost, not even
// to a pause.
func (r EpochRow) Percentage() string {
	var attested, expected int64
	for _, c := range r.Cells {
		if c.State != EpochStateUnknown && c.State != EpochStateRunning {
			attested += int64(c.Attested)
			expected += int64(max(c.Expected, c.Attested))
		}
	}
	if expected == 0 {
		return ""
	}
	permille := attested * 1000 / expected
	return strconv.FormatFloat(float64(permille)/10, 'f', -1, 64) + " %"
}

// RestartNote returns the sentence that explains forgotten cells, or "" if there is none.
func (g EpochGrid) RestartNote() string {
	isForgotten := func(c EpochCell) bool { return c.Forgotten }
	hasForgotten := func(r EpochRow) bool { return slices.ContainsFunc(r.Cells, isForgotten) }
	if !slices.ContainsFunc(g.Rows, hasForgotten) {
		return ""
	}
	return "This node has restarted, and has no data for earlier epochs."
}

// Condensed returns the grid as it is shown to people: it begins at the first epoch of which
// something is known, and lacks the rows of which nothing is known. Their objects are returned as
// blank, and still count in TotalRows. A row that is failing, degraded or paused always stays.
func (g EpochGrid) Condensed() (shown EpochGrid, blank []ObjectHealth) {
	isKnown := func(c EpochCell) bool { return c.State != EpochStateUnknown || c.Blocks+c.LostBlocks > 0 }
	shown = g
	shown.Rows = nil
	epochs := 0
	for _, r := range g.Rows {
		epochs = max(epochs, len(r.Cells))
	}
	skipped := max(0, epochs-1)
	for _, r := range g.Rows {
		first := slices.IndexFunc(r.Cells, isKnown)
		needsLook := r.Object.Health.State.Rank() <= HealthStatePaused.Rank()
		if first < 0 && !needsLook {
			blank = append(blank, r.Object)
			continue
		}
		if first >= 0 {
			skipped = min(skipped, first)
		}
		shown.Rows = append(shown.Rows, r)
	}
	for i, r := range shown.Rows {
		shown.Rows[i].Cells = r.Cells[min(skipped, len(r.Cells)):]
	}
	shown.FirstEpoch += int64(skipped)
	shown.Start = g.Start.Add(time.Duration(int64(skipped)*g.EpochSeconds) * time.Second)
	return shown, blank
}

// HasLostProposal reports whether the chain lacks a block of the epoch, or a block's payload.
func (c EpochCell) HasLostProposal() bool { return c.LostBlocks+c.LostPayloads > 0 }
