package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// cellsIfLacking returns the cells of a row, or nil if none of the latest lacks votes. That saves
// building whole rows for the health of a healthy cluster.
func (e *healthEvaluator) cellsIfLacking(h epochs.Holder) []wire.EpochCell {
	if e.grid == nil {
		return nil
	}
	latest := *e.grid
	latest.first = max(latest.first, latest.present-1-chainDelay)
	if !slices.ContainsFunc(latest.cellsOfRow(h), lacksVotes) {
		return nil
	}
	return e.grid.cellsOfRow(h)
}

func lacksVotes(c wire.EpochCell) bool {
	return c.State == wire.EpochStateMissed || c.State == wire.EpochStatePartly
}

// worsenByCells keeps an object's health from contradicting its newest finished cell. The other
// rules wait for a second missed epoch, which takes minutes.
func (e *healthEvaluator) worsenByCells(o *judgedObject, cells []wire.EpochCell) {
	last := newestFinished(cells)
	seemsFine := o.Health.State == wire.HealthStateWorking || o.Health.State == wire.HealthStateUnknown
	if last < 0 || !lacksVotes(cells[last]) || !seemsFine {
		return
	}
	cell := cells[last]
	first := last
	for first > 0 && cells[first-1].State == cell.State {
		first--
	}
	o.Health.Reason = lossSentence(cell, e.grid.first+int64(last), last+1-first)
	if cell.Attested > 0 && !isBeyondChance(cell.Attested, cell.Expected) {
		return
	}
	o.mayBeChance = cell.Attested > 0 || cell.Expected == 1
	o.Health.State = wire.HealthStateDegraded
	o.Health.Since = time.Time{}
	if first > 0 && cells[first-1].State != wire.EpochStateUnknown {
		o.Health.Since = e.grid.clock.Start(e.grid.first + int64(first)).UTC()
	}
}

// lossSentence describes the cell of an epoch, which is the last of inRow cells with its state.
func lossSentence(c wire.EpochCell, epoch int64, inRow int) string {
	switch {
	case c.Attested > 0:
		return fmt.Sprintf("%d of its %d validators attested in epoch %d.", c.Attested, c.Expected, epoch)
	case c.Expected != 1:
		return fmt.Sprintf("None of its %d validators attested in epoch %d.", c.Expected, epoch)
	case inRow > 1:
		return fmt.Sprintf("Its validator missed %d epochs in a row, up to epoch %d.", inRow, epoch)
	case c.Source == wire.EpochSourceSigned:
		return fmt.Sprintf("No attestation was signed for its validator in epoch %d.", epoch)
	}
	return fmt.Sprintf("Its validator missed epoch %d, which can be chance.", epoch)
}
