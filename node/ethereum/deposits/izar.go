package deposits

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Izar returns [Config.Izar], which the API shares with the controller.
func (c *Controller) Izar() izar.Hold { return c.cfg.Izar }

// Pays is [Config.Pays].
func (c *Controller) Pays() bool { return c.cfg.Pays() }

// reportIzar adds a reason to wait if a pod or a shared pool needs a deposit. It must be the last
// reason, because it lasts for weeks and would hide every fault of signed transactions.
func (it *depositIteration) reportIzar() {
	const maxNamed = 3
	if !it.cfg.Izar.Applies() {
		return
	}
	var names []string
	view := it.session.View()
	for r := range view.Requests() {
		if view.NeedsDeposit(r) {
			names = append(names, r.GetPod().FullName())
		}
	}
	named := make(map[uint32]bool)
	for d := range view.ToSign() {
		k := view.Key(d.GetPubkey())
		if pool := fsm.PoolID(k); !named[pool] && k.GetReservedBy() == "" {
			named[pool] = true
			names = append(names, "pool "+view.PoolName(pool))
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", len(names)-maxNamed))
	}
	if len(names) > 0 {
		it.addReason(waiting.For(waiting.BeforeIzar, "no keys are bought for %s, because %s",
			strings.Join(names, ", "), izar.Explain(view)))
	}
}
