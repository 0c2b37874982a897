package server

import (
	"time"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// pqPhase says how near the end of post-quantum registration is. It sends no request.
func (c *components) pqPhase(chain *validators.Chain) pq.Phase {
	if c.dutyWatcher == nil || chain == nil {
		return pq.PhaseOpen
	}
	if !c.checkForks().Answered {
		return pq.PhaseUnknown
	}
	epoch := time.Duration(chain.SecondsPerSlot*chain.SlotsPerEpoch) * time.Second
	return pqPhaseAt(time.Now(), c.dutyWatcher.Summary().Outlook.Forks(), epoch)
}

// pqPhaseAt takes the earliest date of Izar if the beacon nodes disagree.
func pqPhaseAt(now time.Time, forks []watcher.Fork, epoch time.Duration) (phase pq.Phase) {
	for _, f := range forks {
		if f.IsIzar() {
			phase = max(phase, pq.PhaseBefore(int64(f.At.Sub(now)/epoch)))
		}
	}
	return phase
}
