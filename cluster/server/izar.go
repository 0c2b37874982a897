package server

import (
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/izar"
)

const flagBeforeIzar = "deposits-before-izar"

// izarHold returns what makes new validators and top-ups wait, or nil if they never do. Only the
// leader's hold counts, so the members' flags may differ. Once the fork has begun, no flag ends it.
func (o *depositOptions) izarHold(cfg deposits.Config, isScheduled, hasBegun func() bool) izar.Hold {
	switch {
	case !cfg.Pays() || cfg.Off:
		return nil
	case o.beforeIzar || cfg.Network.Name == networkCustom:
		return hasBegun
	}
	return func() bool { return cfg.Network.IsMainnet() || isScheduled() || hasBegun() }
}

// isAfterIzar does not wait for the fork's first block, because that may include a deposit.
func (c *components) isAfterIzar() bool {
	return c.node.View().IsAfterIzar() || c.checkForks().IsAfterIzar
}

// schedulesIzar is false without a beacon node. It is also false until one has answered, but the
// deposit controller signs nothing on a public network before that ([components.checkForks]).
func (c *components) schedulesIzar() bool {
	return c.dutyWatcher != nil && c.dutyWatcher.SchedulesIzar()
}
