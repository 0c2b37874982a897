package checks

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/shell"
)

var (
	// BlockMissed fires no alert, because one missed block can be bad luck. Repeated misses raise
	// [ProposalsFailing].
	BlockMissed = &Kind{
		Code: "block-missed", Severity: warning, Area: wire.AreaKeys, LosesDuties: true,
		Alert: noAlert, Runbook: "blocks-are-lost",
		When: "proposals of the last hour were missed; one item for each pool and reason",
	}
	PayloadLost = &Kind{
		Code: "payload-lost", Severity: warning, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardProposalsFailing", Runbook: "blocks-are-lost",
		When: "a block of the last hour earned no fees, because the chain lacks its payload",
	}
	ProposalsFailing = &Kind{
		Code: "proposals-failing", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardProposalsFailing", Runbook: "blocks-are-lost",
		When: "a pool lost three blocks or payloads within an hour, or two in a row",
		Notes: []string{
			"The item ends after five successful blocks in a row. If another block or payload is lost, all losses " +
				"of the last hour count again.",
		},
	}
)

// A pool's proposals fail repeatedly after failuresInRow failures without a success, or
// failuresInHour within an hour. A streak is reported for streakRetention, because a small pool can
// wait weeks for the success that ends it.
const (
	failuresInRow   = 2
	failuresInHour  = 3
	streakRetention = 24 * time.Hour
)

const (
	adviceCheckForkSupport = "Check that the validator client runs, " +
		"and that its version can sign this fork's blocks remotely (docs/validators/forks.md)."
	adviceCheckLogs       = "Read the logs of the validator client and its beacon node for that slot."
	adviceCheckPublishing = "Check that the beacon node is synced and has peers, " +
		"and that the builder delivers payloads."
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
		"The chain also lacks all votes of that slot", "Compare your beacon node with a block explorer.",
	},
	wire.MissReasonBuilder: {
		"Its builder did not deliver it",
		"Stop trusting payments that this builder only promises: set its maxExecutionPaymentGwei to 0.",
	},
	wire.MissReasonUnknown: {"The reason is unknown", adviceCheckLogs},
}

// lossCause is what the failed proposals of one item have in common.
type lossCause struct {
	pool, namespace string
	lacks           facts.ProposalFailure
	why             wire.MissReason
	refusal         string
}

var failedProposals = Check{Kinds: []*Kind{BlockMissed, PayloadLost, ProposalsFailing}, Find: proposalItems}

// proposalItems returns an item for each cause of recently failed proposals, and for each pool
// whose proposals fail repeatedly.
func proposalItems(f *facts.Facts) (items []Item) {
	chain := cmp.Or(f.Chain, &watcher.Summary{})
	inHour := make(map[string]int)
	var losses []lossCause
	failed := make(map[lossCause][]watcher.Proposal)
	add := func(list []watcher.Proposal, lacks facts.ProposalFailure) {
		for _, p := range slices.Backward(list) {
			if f.At.Sub(p.At) > blockRetention {
				continue
			}
			if p.IsFaultOfPod() && !hasRecoveredFrom(chain, p) {
				inHour[p.Pool]++
			}
			explained := f.ExplainProposal(p, lacks)
			inBlockLost := lacks == facts.NoBlock && isInLostBlockItem(f, p)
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
	add(chain.Missed, facts.NoBlock)
	add(withRefusedPayloads(f, chain.WithoutPayload), facts.NoPayload)
	for _, c := range losses {
		items = append(items, proposalItem(f, c, failed[c]))
	}
	return append(items, failingPoolItems(f, inHour, chain.Streaks)...)
}

// hasRecoveredFrom reports whether enough good blocks have followed a failed proposal. After the
// pool's next failure, the earlier failure counts again. Otherwise a pool could lose every sixth
// block without an alarm.
func hasRecoveredFrom(chain *watcher.Summary, p watcher.Proposal) bool {
	_, failing := chain.Streaks[p.Pool]
	return !failing && p.At.Before(chain.Ended)
}

func failingPoolItems(f *facts.Facts, inHour map[string]int, streaks map[string]watcher.Streak) (items []Item) {
	failing := make(map[string]string)
	for pool, n := range inHour {
		if n >= failuresInHour {
			failing[pool] = fmt.Sprintf("%d of its proposals within an hour", n)
		}
	}
	for pool, streak := range streaks {
		if streak.Count >= failuresInRow && f.At.Sub(streak.Last) < streakRetention {
			failing[pool] = fmt.Sprintf("Its last %d proposals", streak.Count)
		}
	}
	for pool, which := range failing {
		items = append(items, Item{
			Kind:    ProposalsFailing,
			Scope:   scope.Pool(pool),
			Title:   "Pool " + pool + " keeps losing its blocks",
			Text:    which + " earned no fees: the chain lacks the block or its payload.",
			Action:  "Look up the reason for each loss in the list of duties. " + adviceCheckForkSupport,
			Command: "keysteward status --output wide",
		})
	}
	return items
}

// withRefusedPayloads adds the payloads that were refused for their fee recipient. Such a loss is
// certain before the chain is read, because the signed block commits to that payload.
func withRefusedPayloads(f *facts.Facts, lost []watcher.Proposal) []watcher.Proposal {
	lost = slices.Clone(lost)
	for _, m := range f.Cluster.Members {
		for _, r := range f.Reports[m.ID].Proposals.Requests {
			listed := slices.ContainsFunc(lost, func(p watcher.Proposal) bool { return p.Slot == r.Slot })
			if listed || !r.Payload || r.Refusal != string(signer.WrongRecipient) {
				continue
			}
			key, _ := validator.ParsePublicKey(r.Key)
			lost = append(lost, watcher.Proposal{
				Holder: duty.HolderOf(f.View, f.View.Key(key[:])),
				Slot:   r.Slot,
				At:     r.At,
				Pubkey: r.Key,
			})
		}
	}
	return lost
}

// proposalItem sums up the failed proposals of one cause, which come newest first. It names the pod
// if all of them belong to the same pod.
func proposalItem(f *facts.Facts, c lossCause, failed []watcher.Proposal) Item {
	last := failed[0]
	holder := last.Holder
	if slices.ContainsFunc(failed, func(p watcher.Proposal) bool { return p.Holder != last.Holder }) {
		holder = duty.Holder{Pool: c.pool}
	}
	which := func(noun string) string {
		if len(failed) == 1 {
			return fmt.Sprintf("the %s of slot %d", noun, last.Slot)
		}
		return fmt.Sprintf("%d %ss for the same reason, the last in slot %d", len(failed), noun, last.Slot)
	}
	since := failed[len(failed)-1].At
	it := holderItem(BlockMissed, holder, since, "missed "+which("block"))
	if c.lacks == facts.NoPayload {
		it = holderItem(PayloadLost, holder, since, "lost "+which("payload"))
		it.Text = "The block earned no fees without its payload. "
	}
	if holder != last.Holder {
		var holders []scope.Scope
		for _, p := range failed {
			holders = append(holders, scope.Holder(p.Holder))
		}
		it.Scope = it.Scope.AlsoForAllOf(holders...)
	}
	texts := cmp.Or(proposalTexts[c.why], proposalTexts[wire.MissReasonUnknown])
	it.Text += withReason(texts.why, c.refusal)
	if signed := f.SignaturesOf(last.Slot); len(signed) > 0 {
		it.Text += fmt.Sprintf(" The block of slot %d was signed for %s/%s.",
			last.Slot, signed[0].Namespace, signed[0].Pod)
	}
	it.Action = texts.action
	if c.refusal == string(signer.WrongRecipient) {
		it.Action = "Configure the pool's fee recipient in the validator client and its beacon node."
	}
	it.Command = "keysteward keys show " + shell.Join(last.Pubkey)
	return it
}

// isInLostBlockItem reports whether a missed block of the last hour is already covered by a pod's
// [lostBlockItem].
func isInLostBlockItem(f *facts.Facts, missed watcher.Proposal) bool {
	return slices.ContainsFunc(f.SignaturesOf(missed.Slot), func(b shares.SignedBlock) bool {
		m := f.View.PoolPod(&fsmpb.Pod{Namespace: b.Namespace, Name: b.Pod, Uid: b.UID})
		r := f.ResultsOf(f.View, f.View.PoolName(m.GetPool()), m)
		return r != nil && !missed.At.Before(r.Lost.First) && missed.Slot <= r.Lost.LastSlot
	})
}
