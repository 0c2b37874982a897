package overview

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// recoveryEpochs is how long the effects of an outage can show: a client needs that long to sign with all its keys again, and the
// chain is read an epoch later.
const recoveryEpochs = beacon.SettlingEpochs + 1

// outageGap is the longest time between two sightings of one outage.
const outageGap = 3 * reportInterval

// lastOutage is the last period in which this node had no working leader. The node may only have been cut off, or have just started.
type lastOutage struct{ from, to time.Time }

func (o *lastOutage) isRecent(now time.Time, epoch time.Duration) bool {
	return now.Before(o.to.Add(recoveryEpochs * epoch))
}

// explain keeps the items that follow from an outage from sending the operator to pods. During the outage, its own item stands for
// them. Afterwards they name the outage first, but keep their advice, because the pod may be at fault after all.
func (o *lastOutage) explain(s *snapshot, epoch time.Duration) {
	if it := s.outageItem(); it != nil {
		if s.at.Sub(o.to) > outageGap {
			o.from = it.since
		}
		o.to = s.at
		s.items = slices.DeleteFunc(s.items, func(it item) bool {
			return o.mayExplain(&it) || (it.kind == attention.SigningFailed && !it.since.Before(o.from))
		})
		return
	}
	if !o.isRecent(s.at, epoch) {
		return
	}
	for i := range s.items {
		if it := &s.items[i]; o.mayExplain(it) {
			it.action = "This node had no working leader until " + timeText(o.to) + ". A pod that only lacked the remote signer " +
				"recovers without a restart. For any other cause: " + it.action
		}
	}
}

// mayExplain reports whether the item says that a pod does not attest, and has not said so before the outage.
func (o *lastOutage) mayExplain(it *item) bool {
	return slices.Contains(blamingPods, it.kind) && !it.since.Before(o.from)
}
