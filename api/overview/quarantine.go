package overview

import (
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// clock returns the chain's clock, which is zero if the chain is unknown.
func (cfg *Config) clock() beacon.Clock {
	if cfg.Slot == 0 {
		return beacon.Clock{}
	}
	perEpoch := uint64(cfg.Epoch / cfg.Slot) //nolint:gosec // positive
	return beacon.Clock{Genesis: cfg.Genesis, Slot: cfg.Slot, PerEpoch: perEpoch}
}

// quarantineFigures counts the caller's keys that wait in quarantine outside any pod. Once they are
// confirmed, no attention item mentions them, although their validators do not sign.
func (ov *fullOverview) quarantineFigures(
	view *fsm.View, c *access.Caller, clock beacon.Clock,
) (q wire.QuarantineFigures) {
	for pool, keys := range ov.quarantined {
		if !c.HasPool(view.PoolName(pool)) {
			continue
		}
		q.Keys += len(keys)
		for _, k := range keys {
			switch end := beacon.QuarantineEnd(view, k, clock, ov.at); {
			case k.GetProof() == nil, fsm.IsContradicted(k):
				q.Unconfirmed++
			case end.IsZero():
				q.Delayed++
			case end.After(q.EndsAt):
				q.EndsAt = end
			}
		}
	}
	return q
}
