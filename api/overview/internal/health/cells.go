package health

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
)

// worsenByCells keeps an object's health from contradicting its newest finished cell. The other
// rules wait for a second missed epoch, which takes minutes.
func (e *Evaluator) worsenByCells(o *grid.Object, cells []wire.EpochCell) {
	last := grid.NewestFinished(cells)
	seemsFine := o.Health.State == wire.HealthStateWorking || o.Health.State == wire.HealthStateUnknown
	if last < 0 || !grid.LacksVotes(cells[last]) || !seemsFine {
		return
	}
	cell := cells[last]
	first := last
	for first > 0 && cells[first-1].State == cell.State {
		first--
	}
	epoch, _ := e.grid.EpochOf(last)
	o.Health.Reason = lossSentence(cell, epoch, last+1-first)
	if cell.Attested > 0 && !grid.IsBeyondChance(cell.Attested, cell.Expected) {
		return
	}
	o.MayBeChance = cell.Attested > 0 || cell.Expected == 1
	o.Health.State = wire.HealthStateDegraded
	o.Health.Since = time.Time{}
	if first > 0 && cells[first-1].State != wire.EpochStateUnknown {
		_, o.Health.Since = e.grid.EpochOf(first)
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
	return fmt.Sprintf("Its validator missed epoch %d, which can happen by chance.", epoch)
}
