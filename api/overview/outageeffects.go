package overview

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// recoveryEpochs is how long the effects of an outage can show: a client needs that long to sign with all its keys again, and the
// chain is read an epoch later.
const recoveryEpochs = beacon.SettlingEpochs + 1

// reportDelay is how long the report of a new leader can take to reach this node.
const reportDelay = 3 * reportInterval

// Controller returns the leader's part of the reports. It tells the members how long the cluster had no leader, which those that
// were stopped have not seen.
func (r *Reports) Controller() node.Controller {
	return node.ControllerFunc("reports", func(ctx context.Context, s *node.Session) error {
		from, to := s.WithoutLeader()
		r.withoutLeader.Store(&beacon.Span{From: from, To: to})
		<-ctx.Done()
		return nil
	})
}

// outages remembers when the cluster could not sign.
type outages struct {
	// seen is the last period in which this node has reported an outage, even if only because it had just started.
	seen beacon.Span
	// long is the last outage, as seen by this node or a leader, that can have cost a working pod the duties of an epoch.
	long beacon.Span
}

func isRecent(outage beacon.Span, now time.Time, epoch time.Duration) bool {
	return now.Before(outage.To.Add(recoveryEpochs * epoch))
}

// explain keeps the items that follow from an outage from sending the operator to pods. During the outage, its own item stands for
// them. Afterwards they are listed, because the pods may be at fault after all, but with the advice to wait.
func (o *outages) explain(s *snapshot, epoch time.Duration) {
	o.learn(s, epoch)
	switch {
	case s.outageItem() != nil:
		s.items = slices.DeleteFunc(s.items, func(it item) bool { return it.followsFrom(o.seen) })
	case isRecent(o.long, s.at, epoch):
		s.adviseToWait(o.long, epoch)
	case s.at.Sub(o.seen.To) < reportDelay:
		s.adviseToWait(o.seen, epoch)
	}
}

func (o *outages) learn(s *snapshot, epoch time.Duration) {
	if it := s.outageItem(); it != nil {
		if s.at.Sub(o.seen.To) > reportDelay {
			o.seen.From = it.since
		}
		o.seen.To = s.at
	}
	o.keepIfLong(o.seen, epoch)
	for _, r := range s.reports {
		o.keepIfLong(r.WithoutLeader, epoch)
	}
}

func (o *outages) keepIfLong(outage beacon.Span, epoch time.Duration) {
	isLong := outage.To.Sub(outage.From) >= max(epoch/2, 2*electionGrace)
	if !isLong || !outage.To.After(o.long.To) {
		return
	}
	if isRecent(o.long, outage.From, epoch) && o.long.From.Before(outage.From) {
		outage.From = o.long.From // The pods have not recovered in between.
	}
	o.long = outage
}

// followsFrom reports whether the item says that a pod does not sign, and has not said so before the outage.
func (it *item) followsFrom(outage beacon.Span) bool {
	blamesPod := slices.Contains(blamingPods, it.kind) || it.kind == attention.SigningFailed
	return blamesPod && !it.since.Before(outage.From)
}

func (s *snapshot) adviseToWait(outage beacon.Span, epoch time.Duration) {
	for i := range s.items {
		if it := &s.items[i]; it.followsFrom(outage) {
			it.action = "The cluster itself could not sign until " + timeText(outage.To) + ". Working pods recover without a restart: " +
				"check the pods only if this lasts beyond " + timeText(outage.To.Add(recoveryEpochs*epoch)) + "."
			it.command = ""
		}
	}
}
