package overview

import (
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// cellsIfMissed returns the cells of a row, or nil if none of the latest is missed. That saves
// building whole rows for the health of a healthy cluster.
func (e *healthEvaluator) cellsIfMissed(h epochs.Holder) []wire.EpochCell {
	if e.grid == nil {
		return nil
	}
	latest := *e.grid
	latest.first = max(latest.first, latest.present-1-chainDelay)
	if !slices.ContainsFunc(latest.cellsOfRow(h), isMissed) {
		return nil
	}
	return e.grid.cellsOfRow(h)
}

func isMissed(c wire.EpochCell) bool { return c.State == wire.EpochStateMissed }

// worsenByCells keeps an object from being called working beside a missed epoch. The other rules
// wait for a second missed epoch, which takes minutes.
func (e *healthEvaluator) worsenByCells(o *judgedObject, cells []wire.EpochCell) {
	last := newestFinished(cells)
	seemsFine := o.Health.State == wire.HealthStateWorking || o.Health.State == wire.HealthStateUnknown
	if last < 0 || !isMissed(cells[last]) || !seemsFine {
		return
	}
	first := last
	for first > 0 && isMissed(cells[first-1]) {
		first--
	}
	epoch := e.grid.first + int64(last)
	o.Health.State = wire.HealthStateDegraded
	o.Health.Since = e.grid.clock.Start(e.grid.first + int64(first)).UTC()
	o.Health.Reason = fmt.Sprintf("None of its %d validators attested in epoch %d.", cells[last].Expected, epoch)
	o.isChance = cells[last].Expected == 1
	if o.isChance {
		o.Health.Reason = fmt.Sprintf("Its validator missed epoch %d, which can be chance.", epoch)
	}
}
