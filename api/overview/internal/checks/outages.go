package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/format"
)

// recoveryEpochs is how long the effects of an outage can show: a validator client needs
// SettlingEpochs to sign with all its keys again, and the chain is read an epoch later.
const recoveryEpochs = duty.SettlingEpochs + 1

// maxOutageGap is the longest time between two observations that still count as the same outage.
const maxOutageGap = 3 * facts.ReportInterval

// lastOutage is the last period in which this node had no working leader. The node may only have
// been cut off, or have just started.
type lastOutage struct{ from, to time.Time }

func (o *lastOutage) isRecent(now time.Time, epoch time.Duration) bool {
	return now.Before(o.to.Add(recoveryEpochs * epoch))
}

// record starts or extends the period if it, the item about an outage, is not nil.
func (o *lastOutage) record(it *Item, now time.Time) {
	if it == nil {
		return
	}
	if now.Sub(o.to) > maxOutageGap {
		o.from = it.Since
	}
	o.to = now
}

func findOutage(f *causeFacts) explainer {
	own := f.list.Outage()
	if own == nil {
		return nil
	}
	return f.exceptKeystores(explanation{
		sentence: "This node has no working leader, so the remote signer signs nothing: repair the cluster first.",
		began:    f.lastOutage.from, standIn: own,
	})
}

func findEndedOutage(f *causeFacts) explainer {
	if f.list.Outage() != nil || !f.lastOutage.isRecent(f.At, f.Epoch) {
		return nil
	}
	return f.exceptKeystores(explanation{
		sentence: "This node had no working leader until " + format.Time(f.lastOutage.to) +
			". A pod that failed only because the remote signer was unavailable recovers without a restart.",
		began: f.lastOutage.from,
	})
}

// exceptKeystores returns an explainer for a cause that stops the remote signer. The explanation
// does not cover keys in keystores, because a pod with keystores signs without the cluster, unless
// it must renew a lease.
func (f *causeFacts) exceptKeystores(e explanation) explainer {
	return func(it *Item) explanation {
		inKeystores := 0
		if pool, isPool := it.Scope.Pool(); isPool {
			inKeystores = f.InKeystores[pool]
		}
		if namespace, pod, isPod := it.Scope.Pod(); isPod {
			if a := f.View.Allocation(namespace, pod); facts.HasKeystores(a) {
				if a.GetLeaseUntilMs() == 0 {
					return explanation{}
				}
				inKeystores = len(a.GetKeys())
			}
		}
		if inKeystores == 0 {
			return e
		}
		part := e
		part.standIn = nil
		part.sentence += " That does not affect its " + format.Plural(inKeystores, "key") +
			" in keystores, unless a lease could not be renewed."
		return part
	}
}
