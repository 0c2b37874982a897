package overview

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// refusals merges the refused signing requests that the members have reported. The most frequent
// come first.
func (ov *fullOverview) refusals() []wire.SigningRefusals {
	sums := make(map[[4]string]wire.SigningRefusals)
	for _, m := range ov.cluster.Members {
		// Skip an unreachable member. Its last report is never replaced, so the refusals in it
		// would never expire.
		if m.State == wire.MemberStateUnreachable {
			continue
		}
		for _, r := range ov.reports[m.ID].Refusals {
			r.Corrected = r.Corrected || ov.correctedElsewhere(r, m.ID)
			key := [...]string{r.Namespace, r.Pod, r.PodUID, r.Reason}
			if other, known := sums[key]; known {
				if other.Last.After(r.Last) {
					r, other = other, r
				}
				r.First = slices.MinFunc([]time.Time{r.First, other.First}, time.Time.Compare)
				r.Count += other.Count
				r.Unverified += other.Unverified
				r.Corrected = r.Corrected && other.Corrected
			}
			sums[key] = r
		}
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b wire.SigningRefusals) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.First.Compare(b.First))
	})
}

// correctedElsewhere reports whether a pod whose fee recipient one member has refused has since
// named the right recipient to another member. The other member does not know which keys were
// refused, so it cannot check that those were corrected. But a client repeats a refused request, so
// a recipient that is still wrong would be refused again.
func (ov *fullOverview) correctedElsewhere(r wire.SigningRefusals, refusedBy string) bool {
	if r.Reason != string(signer.WrongRecipient) {
		return false
	}
	isLater := func(n signer.ClientNote) bool {
		return n.Namespace == r.Namespace && n.Pod == r.Pod && n.UID == r.PodUID && n.NamedRecipient.After(r.Last)
	}
	return slices.ContainsFunc(ov.cluster.Members, func(m wire.MemberFigures) bool {
		return m.ID != refusedBy && slices.ContainsFunc(ov.reports[m.ID].Clients, isLater)
	})
}

// refusalRule says how refused signatures raise an attention item.
type refusalRule struct {
	// grace is how long the refusals may go on before the item appears.
	grace time.Duration
	// overLimit is set if the pod's credential has exceeded a limit.
	overLimit bool
}

// refusalRules lists the reasons for refusing a signature that raise an attention item. Conflicts
// are not in this map, because they have their own items. Expected refusals are not in it either.
// Examples are a key that has only just moved to the pod, and a client that sends its password only
// after an HTTP challenge.
var refusalRules = map[signerreason.Code]refusalRule{
	signerreason.Malformed:        {},
	signerreason.Invalid:          {},
	signerreason.FeeRecipient:     {},
	signerreason.Unconfirmed:      {},
	signerreason.ClockDiffers:     {grace: conflictGrace},
	signerreason.Unauthenticated:  {grace: conflictGrace},
	signerreason.UnknownKey:       {grace: conflictGrace},
	signerreason.NoShare:          {grace: conflictGrace},
	signerreason.LateRequest:      {grace: conflictGrace},
	signerreason.NotInShare:       {grace: 15 * time.Minute},
	signerreason.TooMuchAtOnce:    {grace: conflictGrace, overLimit: true},
	signerreason.TooManyDecisions: {grace: conflictGrace, overLimit: true},
	signerreason.TooManyReports:   {grace: conflictGrace, overLimit: true},
	signerreason.TooManyChanges:   {grace: conflictGrace, overLimit: true},
}

// refusalsEnded reports whether the refused signing requests in r no longer need an attention item.
// That is so if their cause has ended, or if the cause is a restore, which has its own item.
func (ov *fullOverview) refusalsEnded(view *fsm.View, r wire.SigningRefusals, epoch time.Duration) bool {
	duringRestore := view.RestoreOpen() || r.Last.UnixMilli() < view.Meta().GetRestore().GetConfirmedWallMs()
	sinceLastRefusal := ov.at.Sub(r.Last)
	// Two epochs without a refusal mean that the problem is fixed. Every validator attests within
	// that time, so a client that still had the problem would have been refused again.
	isFixed := epoch > 0 && sinceLastRefusal > max(2*epoch, conflictGrace)
	switch signerreason.Code(r.Reason) {
	case signerreason.FeeRecipient:
		// A quiet period proves nothing, because clients rarely repeat their registrations.
		return r.Corrected
	case signerreason.NoShare:
		// A short quiet period is enough, because a signer-proxy sends its report every second.
		return duringRestore || sinceLastRefusal > conflictGrace
	case signerreason.NotInShare, signerreason.UnknownKey, signerreason.Unauthenticated:
		return duringRestore || isFixed
	default:
		return isFixed
	}
}

// followsRecipientChange reports whether all refusals in r came so soon after a change of the
// pool's fee recipient that a working client may still have been using the old address.
func (ov *fullOverview) followsRecipientChange(view *fsm.View, r wire.SigningRefusals, epoch time.Duration) bool {
	pool, _ := shares.PoolOfPod(view, &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID})
	changed := ov.recipientChanged[pool]
	return !r.First.Before(changed) && r.Last.Sub(changed) < beacon.SettlingEpochs*epoch
}

func (ov *fullOverview) refusalItems(view *fsm.View, epoch time.Duration) (items []item) {
	for _, r := range ov.refusals() {
		reason := signerreason.Code(r.Reason)
		rule, raisesItem := refusalRules[reason]
		isBrief := r.Last.Sub(r.First) < rule.grace
		if !raisesItem || isBrief || ov.refusalsEnded(view, r, epoch) || ov.wentToAnotherMember(r) {
			continue
		}
		it := podItem(attention.SigningFailed, &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod}, r.First)
		if r.Pod == "" {
			it.object = cmp.Or(r.PodUID, "An unknown caller")
		}
		it.reason = r.Reason
		it.title = it.object + " gets no signatures: " + r.Reason
		it.text = withReason("The remote signer refused "+format.Plural(int(r.Count), "request"), r.Detail)
		it.action = "Check the validator client's network, clock and credentials. " +
			"These duties are missed, unless another pod does them."
		if strings.Contains(r.Detail, podtoken.ErrRefused.Error()+": expired") {
			it.action = "Check that the pod's kubelet reaches Kubernetes. " +
				"The pod signs again without a restart once its token is renewed."
		}
		if rule.overLimit {
			it.action = "Its credential exceeds a limit. " +
				"Check that the validator client works, and that nobody else has the credential."
		}
		pod := &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID}
		if reason == signerreason.FeeRecipient && view.PoolPod(pod) != nil {
			// A client that has just started can register before its proxy has set the address.
			it.grace = epoch
		}
		if reason == signerreason.FeeRecipient && ov.followsRecipientChange(view, r, epoch) {
			it.action = "The pool's fee recipient has just changed. Check that the validator client gets the new one."
		} else if reason == signerreason.FeeRecipient {
			it.kind = attention.FeeRecipient
			it.title = it.object + " has another fee recipient than its pool"
			it.action = "Correct the validator client's fee recipient. " +
				"The fees of its blocks go to that address, or from Gloas on are lost."
		}
		pool, _ := shares.PoolOfPod(view, &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID})
		if reason == signerreason.FeeRecipient && fsm.FeeRecipientReverted(view.Pool(pool)) {
			it.action = "A restore gave the pool another fee recipient. " +
				"Do not change the client before you have read keysteward restore status."
		}
		if reason == signerreason.Unconfirmed {
			it.kind = attention.AttestationRefused
			it.title = it.object + " asks for attestations that the beacon nodes do not confirm"
			it.action = "Find out which chain is right before you change anything: " +
				"a vote for an invalid chain can cost most of the stake." +
				ov.adviceOnSyncing()
		}
		items = append(items, it)
	}
	return items
}

// findUnanswered finds the pods whose requests the cluster could not decide.
func findUnanswered(f *causeFacts) explainer {
	pods := make(map[string]explanation)
	for _, r := range f.refusals() {
		pod := format.PodName(r.Namespace, r.Pod)
		unanswered := r.Reason == string(signerreason.Unavailable) && !allUnverified(r)
		if unanswered && f.at.Sub(r.Last) < 2*f.epoch {
			pods[pod] = explanation{
				sentence: "The cluster could not answer its requests. " +
					"Check the members first: their disks, and the network between them.",
				command: clusterStatusCommand, began: r.First,
			}
		}
	}
	return func(it *item) explanation { return pods[it.object] }
}
