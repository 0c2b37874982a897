package deposits

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// reportAdoptedKeys adds a reason to wait if adopted keys hold back a deposit. Like the reason of
// [depositIteration.reportIzar], it can last for long, so it must follow the others.
func (it *depositIteration) reportAdoptedKeys() {
	view := it.session.View()
	for d := range view.ToSign() {
		if w := waiting.ForAdoptedKeys(view.AdoptionHold(fsm.PoolID(view.Key(d.GetPubkey())))); w != nil {
			it.addReason(w)
			return
		}
	}
}
