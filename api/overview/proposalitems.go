package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

// A pool's proposals fail repeatedly after failuresInRow failures without a success, or
// failuresInHour within an hour. A streak is reported for streakRetention, because a small pool can
// wait weeks for the success that ends it.
const (
	failuresInRow   = 2
	failuresInHour  = 3
	streakRetention = 24 * time.Hour
)

// proposalFailure says what a proposal lacks.
type proposalFailure uint8

const (
	noBlock proposalFailure = iota
	noPayload
)

const (
	adviceCheckForkSupport = "Check that the validator client runs, " +
		"and that its version can sign this fork's blocks remotely (docs/validators/forks.md)."
	adviceCheckLogs       = "Read the logs of the validator client and its beacon node for that slot."
	adviceCheckPublishing = "Check that the beacon node is synced and has peers, and that the builder delivers."
)

// reasonsWithoutItem has the reasons for which a failed proposal is counted, but raises no item. A
// pod that is starting needs no action. Each of the other reasons has an item of its own while it
// lasts, and needs no action afterwards.
var reasonsWithoutItem = []wire.MissReason{
	wire.MissReasonStarting, wire.MissReasonUnassigned, wire.MissReasonPaused, wire.MissReasonRestore,
}

// proposalTexts has the explanation and the advice for each other reason of a failed proposal.
var proposalTexts = map[wire.MissReason]struct{ why, action string }{
	wire.MissReasonNotAsked: {"No validator client asked for its signature", adviceCheckForkSupport},
	wire.MissReasonNotSigned: {
		"The remote signer did not sign it; whether it was asked is unknown", adviceCheckForkSupport,
	},
	wire.MissReasonRefused: {
		"The remote signer refused to sign it",
		"Look up that reason in docs/operate/monitoring.md, and remove its cause.",
	},
	wire.MissReasonLate:   {"It was signed, but published too late or not at all", adviceCheckPublishing},
	wire.MissReasonOutage: {"The cluster had no leader", "Find the cause in the nodes' logs."},
	wire.MissReasonChain: {
		"The chain lacks all votes of that slot too", "Compare your beacon node with a block explorer.",
	},
	wire.MissReasonBuilder: {"Its builder did not deliver it", "Stop trusting that builder's promises of payment."},
	wire.MissReasonUnknown: {"The reason is unknown", adviceCheckLogs},
}

func proposalOf(p beacon.Proposal) wire.Proposal {
	return wire.Proposal{
		Pool: p.Pool, Namespace: p.Namespace, Pod: p.Pod, Slot: httpserver.Int(p.Slot), At: p.At, Pubkey: p.Pubkey,
		PaidTo: p.PaidTo, OwedTo: p.OwedTo, PaidBy: p.PaidBy,
	}
}

// explainProposal finds the reason of a failed proposal. The leader's reason is based on the
// replicated state, and is refined with the signing requests that the members have logged.
func (ov *fullOverview) explainProposal(view *fsm.View, p beacon.Proposal, lacks proposalFailure) wire.Proposal {
	explained := proposalOf(p)
	explained.Why = cmp.Or(wire.MissReason(p.Why), wire.MissReasonUnknown)
	if p.Why != "" && p.Why != beacon.WhyNotSigned {
		return explained
	}
	requests := ov.requestsFor(p, lacks)
	signed := slices.ContainsFunc(requests, func(r signer.ProposalRequest) bool { return r.Refusal == "" })
	neededSigner := p.Why == beacon.WhyNotSigned || (lacks == noPayload && hasSignedBlock(view, p))
	switch {
	case signed, lacks == noBlock && len(ov.signaturesOf(p.Slot)) > 0:
		explained.Why = wire.MissReasonLate
	case len(requests) > 0:
		explained.Why = wire.MissReasonRefused
		explained.Refusal = requests[0].Refusal
	case neededSigner && ov.knowsRequestsAt(p.At):
		explained.Why = wire.MissReasonNotAsked
	}
	return explained
}

func hasSignedBlock(view *fsm.View, p beacon.Proposal) bool {
	key, _ := validator.ParsePublicKey(p.Pubkey)
	last := view.SigningHistory(key[:]).GetBlock()
	return last.GetSlot() >= p.Slot && len(last.GetSigningRoot()) > 0
}

func (ov *fullOverview) requestsFor(p beacon.Proposal, lacks proposalFailure) (requests []signer.ProposalRequest) {
	for _, m := range ov.cluster.Members {
		for _, r := range ov.reports[m.ID].Proposals.Requests {
			if r.Slot == p.Slot && r.Key == p.Pubkey && r.Payload == (lacks == noPayload) {
				requests = append(requests, r)
			}
		}
	}
	return requests
}

// knowsRequestsAt reports whether a signing request made at that time would be in the members'
// logs. It would be missing if a member has restarted since, or if the request was refused before
// its body was read.
func (ov *fullOverview) knowsRequestsAt(at time.Time) bool {
	for _, m := range ov.cluster.Members {
		r := ov.reports[m.ID]
		complete := !r.Proposals.Since.IsZero() && r.Proposals.Since.Before(at)
		refusedUnread := slices.ContainsFunc(r.Refusals, func(refused wire.SigningRefusals) bool {
			reason := signerreason.Code(refused.Reason)
			unread := reason == signerreason.Unauthenticated || reason == signerreason.ExpiredToken
			return unread && refused.Last.After(at)
		})
		if r.unreachable || refusedUnread || (r.Signer && !complete) {
			return false
		}
	}
	return true
}

// lossCause is what the failed proposals of one item have in common.
type lossCause struct {
	pool, namespace string
	lacks           proposalFailure
	why             wire.MissReason
	refusal         string
}

// proposalItems returns an item for each cause of recently failed proposals, and for each pool
// whose proposals fail repeatedly.
func (ov *fullOverview) proposalItems(view *fsm.View) (items []item) {
	chain := cmp.Or(ov.chain, &beacon.Summary{})
	inHour := make(map[string]int)
	var losses []lossCause
	failed := make(map[lossCause][]beacon.Proposal)
	add := func(list []beacon.Proposal, lacks proposalFailure) {
		for _, p := range slices.Backward(list) {
			if ov.at.Sub(p.At) > blockRetention {
				continue
			}
			if p.IsFaultOfPod() && !hasRecoveredFrom(chain, p) {
				inHour[p.Pool]++
			}
			explained := ov.explainProposal(view, p, lacks)
			inBlockLost := lacks == noBlock && ov.isInLostBlockItem(view, p)
			if inBlockLost || slices.Contains(reasonsWithoutItem, explained.Why) {
				continue
			}
			c := lossCause{p.Pool, p.Namespace, lacks, explained.Why, explained.Refusal}
			if failed[c] == nil {
				losses = append(losses, c)
			}
			failed[c] = append(failed[c], p)
		}
	}
	add(chain.Missed, noBlock)
	add(ov.withRefusedPayloads(view, chain.WithoutPayload), noPayload)
	for _, c := range losses {
		items = append(items, ov.proposalItem(c, failed[c]))
	}
	return append(items, ov.failingPoolItems(inHour, chain.Streaks)...)
}

// hasRecoveredFrom reports whether enough good blocks have followed a failed proposal. After the
// pool's next failure, the earlier failure counts again. Otherwise a pool could lose every sixth
// block without an alarm.
func hasRecoveredFrom(chain *beacon.Summary, p beacon.Proposal) bool {
	_, failing := chain.Streaks[p.Pool]
	return !failing && p.At.Before(chain.Ended)
}

func (ov *fullOverview) failingPoolItems(inHour map[string]int, streaks map[string]beacon.Streak) (items []item) {
	failing := make(map[string]string)
	for pool, n := range inHour {
		if n >= failuresInHour {
			failing[pool] = fmt.Sprintf("%d of its proposals within an hour", n)
		}
	}
	for pool, streak := range streaks {
		if streak.Count >= failuresInRow && ov.at.Sub(streak.Last) < streakRetention {
			failing[pool] = fmt.Sprintf("Its last %d proposals", streak.Count)
		}
	}
	for pool, which := range failing {
		items = append(items, item{
			kind:             attention.ProposalsFailing,
			object:           pool,
			visibleToLimited: hasPool(pool),
			title:            "Pool " + pool + " keeps losing its blocks",
			text:             which + " earned no fees: the chain lacks the block or its payload.",
			action:           "Find the reason of each in the list of duties. " + adviceCheckForkSupport,
			command:          "keysteward status --output wide",
		})
	}
	return items
}

// withRefusedPayloads adds the payloads that were refused for their fee recipient. Such a loss is
// certain before the chain is read, because the signed block commits to that payload.
func (ov *fullOverview) withRefusedPayloads(view *fsm.View, lost []beacon.Proposal) []beacon.Proposal {
	lost = slices.Clone(lost)
	for _, m := range ov.cluster.Members {
		for _, r := range ov.reports[m.ID].Proposals.Requests {
			listed := slices.ContainsFunc(lost, func(p beacon.Proposal) bool { return p.Slot == r.Slot })
			if listed || !r.Payload || r.Refusal != string(signer.WrongRecipient) {
				continue
			}
			key, _ := validator.ParsePublicKey(r.Key)
			lost = append(lost, beacon.Proposal{
				Holder: beacon.HolderOf(view, view.Key(key[:])),
				Slot:   r.Slot,
				At:     r.At,
				Pubkey: r.Key,
			})
		}
	}
	return lost
}

// holderItem returns an item about a pod, or about a pool if the holder names no pod. The title is
// the name of the pod or pool, followed by predicate.
func holderItem(kind *attention.Kind, h beacon.Holder, since time.Time, predicate string) item {
	it := item{
		kind: kind, object: h.Pool, since: since, title: "Pool " + h.Pool + " " + predicate,
		visibleToLimited: func(c *access.Caller) bool { return seesHolder(c, h) },
	}
	if h.Pod != "" {
		it.object = format.PodName(h.Namespace, h.Pod)
		it.title = it.object + " " + predicate
	}
	return it
}

// proposalItem sums up the failed proposals of one cause, which come newest first. It names the pod
// if all of them belong to the same pod.
func (ov *fullOverview) proposalItem(c lossCause, failed []beacon.Proposal) item {
	last := failed[0]
	holder := last.Holder
	if slices.ContainsFunc(failed, func(p beacon.Proposal) bool { return p.Holder != last.Holder }) {
		holder = beacon.Holder{Pool: c.pool}
	}
	which := func(noun string) string {
		if len(failed) == 1 {
			return fmt.Sprintf("the %s of slot %d", noun, last.Slot)
		}
		return fmt.Sprintf("%d %ss for one reason, the last in slot %d", len(failed), noun, last.Slot)
	}
	since := failed[len(failed)-1].At
	it := holderItem(attention.BlockMissed, holder, since, "missed "+which("block"))
	if c.lacks == noPayload {
		it = holderItem(attention.PayloadLost, holder, since, "lost "+which("payload"))
		it.text = "The block earned no fees without its payload. "
	}
	it.visibleToLimited = func(caller *access.Caller) bool {
		return !slices.ContainsFunc(failed, func(p beacon.Proposal) bool { return !seesHolder(caller, p.Holder) })
	}
	texts := cmp.Or(proposalTexts[c.why], proposalTexts[wire.MissReasonUnknown])
	it.text += withReason(texts.why, c.refusal)
	if signed := ov.signaturesOf(last.Slot); len(signed) > 0 {
		it.text += fmt.Sprintf(" The block of slot %d was signed for %s/%s.",
			last.Slot, signed[0].Namespace, signed[0].Pod)
	}
	it.action = texts.action
	if c.refusal == string(signer.WrongRecipient) {
		it.action = "Give the validator client and its beacon node the pool's fee recipient."
	}
	it.command = "keysteward keys show " + shell.Join(last.Pubkey)
	return it
}
