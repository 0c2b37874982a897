package server

import (
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/izar"
)

const flagBeforeIzar = "deposits-before-izar"

// izarHold returns what makes new validators and top-ups wait, or nil if they never do. Only the
// leader's hold counts, so the members' flags may differ.
func (o *depositOptions) izarHold(cfg deposits.Config, isScheduled func() bool) izar.Hold {
	if o.beforeIzar || !cfg.Pays() || cfg.Off || cfg.Network.Name == networkCustom {
		return nil
	}
	return func() bool { return cfg.Network.IsMainnet() || isScheduled() }
}

// schedulesIzar is false without a beacon node. It is also false until one has answered, but the
// deposit controller signs nothing on a public network before that ([components.checkForks]).
func (c *components) schedulesIzar() bool {
	return c.dutyWatcher != nil && c.dutyWatcher.SchedulesIzar()
}
