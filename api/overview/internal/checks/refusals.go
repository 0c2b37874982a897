package checks

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

var (
	SigningFailed = &Kind{
		Code: "signing-failed", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "the signer [refuses](../operate/monitoring.md#refused-signing-requests) " +
			"a pod's requests for one of the reasons below",
		Notes: []string{
			"It is listed at once for `malformed` and `invalid`, and after 15 minutes for `not-in-share`.",
			"It is listed after a minute for `clock-differs`, `late-request`, `unauthenticated`, " +
				"`unknown-key`, `no-share`, and for limits other than `--rate-limit`.",
			"It ends two epochs after the last refusal, or after a minute for `no-share`.",
			"Refusals caused by an unconfirmed restore raise no item.",
		},
	}
	FeeRecipient = &Kind{
		Code: "fee-recipient", Severity: critical, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "fees-go-to-another-address",
		When: "within the last 15 minutes, a pod has requested a signature with a [fee " +
			"recipient](../validators/pools.md#fee-recipient) other than its pool's, or on mainnet with the zero " +
			"address, and has not used a correct address since",
		Notes: []string{
			"A pod of a shared pool has one epoch to correct it.",
			"For two epochs after the pool's address changes, a wrong fee recipient raises only `signing-failed`.",
		},
	}
	AttestationRefused = &Kind{
		Code: "attestation-refused", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardAttestationsUnconfirmed", Runbook: "attestations-are-not-confirmed",
		When: "a pod asks for attestations that the [beacon nodes do not confirm](../validators/confirmation.md); " +
			"the item lasts until two epochs after the last refusal",
	}
)

var refusedSignatures = Check{Kinds: []*Kind{SigningFailed, FeeRecipient, AttestationRefused}, Find: refusalItems}

func refusalItems(f *facts.Facts) (items []Item) {
	for _, r := range f.Refusals {
		reason := signerreason.Code(r.Reason)
		rule, raisesItem := refusalRules[reason]
		isBrief := r.Last.Sub(r.First) < rule.grace
		if !raisesItem || isBrief || refusalsEnded(f, r) || wentToAnotherMember(f, r) {
			continue
		}
		it := podItem(SigningFailed, &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod}, r.First)
		if r.Pod == "" {
			it.Scope = scope.PodWithUID(r.Namespace, r.PodUID)
			it.Object = cmp.Or(r.PodUID, "An unknown caller")
		}
		it.Reason = r.Reason
		it.Title = it.Object + " gets no signatures: " + r.Reason
		it.Text = refusalText(r, r.Detail)
		it.Action = "Check the validator client's network, clock and credentials. These duties are missed, unless " +
			"another pod performs them."
		if strings.Contains(r.Detail, podtoken.ErrRefused.Error()+": expired") {
			it.Action = "Check that the pod's kubelet reaches Kubernetes. " +
				"The pod signs again without a restart once its token is renewed."
		}
		if rule.overLimit {
			it.Action = "Its credential exceeds a limit. " +
				"Check that the validator client works, and that nobody else has the credential."
		}
		pod := &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID}
		if reason == signerreason.FeeRecipient && f.View.PoolPod(pod) != nil {
			// A client that has just started can register before its proxy has set the address.
			it.Grace = f.Epoch
		}
		if reason == signerreason.FeeRecipient && followsRecipientChange(f, r) {
			it.Action = "The pool's fee recipient has just changed. Check that the validator client gets the new one."
		} else if reason == signerreason.FeeRecipient {
			it.Kind = FeeRecipient
			it.Title = it.Object + " does not use its pool's fee recipient"
			it.Action = "Correct the validator client's fee recipient. Until then, the fees of its blocks go to " +
				"the wrong address. After the Gloas fork, they are lost instead."
		}
		pool, _ := shares.PoolOfPod(f.View, &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID})
		if it.Kind == FeeRecipient && len(f.View.Pool(pool).GetSettings().GetFeeRecipient()) == 0 {
			it.Title = it.Object + " uses a wrong fee recipient"
		}
		if reason == signerreason.FeeRecipient && fsm.FeeRecipientReverted(f.View.Pool(pool)) {
			it.Action = "A restore changed the pool's fee recipient. " +
				"Read keysteward restore status before you change the client."
		}
		if reason == signerreason.Unconfirmed {
			it.Kind = AttestationRefused
			it.Title = it.Object + " asks for attestations that the beacon nodes do not confirm"
			it.Action = "Find out which chain is right before you change anything: " +
				"a vote for an invalid chain can cost most of the stake."
		}
		it.Brief = refusalBrief(r, &it)
		if reason == signerreason.Unconfirmed {
			it.Action += adviceOnSyncing(f)
		}
		items = append(items, it)
	}
	return items
}

func refusalText(r wire.SigningRefusals, detail string) string {
	return withReason("The remote signer refused "+format.Plural(int(r.Count), "request"), detail)
}

// refusalBrief keeps the item's present object and action.
func refusalBrief(r wire.SigningRefusals, it *Item) func(*access.Caller) Brief {
	brief := Brief{Object: it.Object, Text: refusalText(r, OwnDetailOf(r)), Action: it.Action}
	return func(*access.Caller) Brief { return brief }
}

// aboutTheRequest has the reasons whose details describe only the pod, its keys and its request.
// The details of other reasons can name beacon nodes, members and raw errors.
var aboutTheRequest = []signerreason.Code{
	signerreason.Slashable, signerreason.LateRequest, signerreason.ForkVersion, signerreason.LowWatermark,
	signerreason.HistoryUnknown, signerreason.Paused, signerreason.LostRace, signerreason.NotInShare,
	signerreason.PodFailed, signerreason.FeeRecipient, signerreason.ExpiredToken, signerreason.UnknownKey,
	signerreason.NotHolder, signerreason.Quarantined, signerreason.NoShare, signerreason.Invalid,
	signerreason.Malformed, signerreason.UnknownPath, signerreason.NotSigned, signerreason.TooMuchAtOnce,
	signerreason.TooManyDecisions, signerreason.TooManyReports, signerreason.TooManyChanges,
	signerreason.TooManyRequests,
}

// OwnDetailOf returns the detail of refusals if a caller with limits may read it, and otherwise "".
func OwnDetailOf(r wire.SigningRefusals) string {
	if slices.Contains(aboutTheRequest, signerreason.Code(r.Reason)) {
		return r.Detail
	}
	return ""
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
func refusalsEnded(f *facts.Facts, r wire.SigningRefusals) bool {
	duringRestore := f.View.RestoreOpen() || r.Last.UnixMilli() < f.View.Meta().GetRestore().GetConfirmedWallMs()
	sinceLastRefusal := f.At.Sub(r.Last)
	// Two epochs without a refusal mean that the problem is fixed. Every validator attests within
	// that time, so a client that still had the problem would have been refused again.
	isFixed := f.Epoch > 0 && sinceLastRefusal > max(2*f.Epoch, conflictGrace)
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
func followsRecipientChange(f *facts.Facts, r wire.SigningRefusals) bool {
	pool, _ := shares.PoolOfPod(f.View, &fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID})
	changed := f.RecipientChanged[pool]
	return !r.First.Before(changed) && r.Last.Sub(changed) < duty.SettlingEpochs*f.Epoch
}

// wentToAnotherMember reports whether only members without beacon nodes have refused a pod's votes,
// and only briefly, while another member can confirm them. The pod's signer proxy then sends the
// votes to that other member.
func wentToAnotherMember(f *facts.Facts, r wire.SigningRefusals) bool {
	if !allUnverified(r) || r.Last.Sub(r.First) >= conflictGrace {
		return false
	}
	for _, report := range f.Signers() {
		agreeing := 0
		for _, v := range report.Views {
			if v.State == confirm.ViewAgrees {
				agreeing++
			}
		}
		if report.Needed > 0 && agreeing >= report.Needed {
			return true
		}
	}
	return false
}

func allUnverified(r wire.SigningRefusals) bool { return r.Unverified > 0 && r.Unverified == r.Count }

// adviceOnSyncing continues the action of an item about refused attestations. It is empty unless a
// beacon node is syncing, or stopped answering while it disputed the attestations. Both count as
// votes against signing.
func adviceOnSyncing(f *facts.Facts) string {
	for _, r := range f.Signers() {
		for _, v := range r.Views {
			if v.Against {
				return " Beacon node " + v.Host + " disputed the attestations before it stopped answering. It " +
					"counts as a vote against signing until it agrees again. Start it and its execution " +
					"client, and wait until they have caught up. If its logs show that it rejected no block, " +
					"you can instead replace it in --beacon-api, and restart the members one by one."
			}
			if v.State == confirm.ViewSyncing {
				return " Beacon node " + v.Host + " counts as a vote against signing while it or its execution " +
					"client is syncing, because a syncing node cannot be distinguished from a node that " +
					"rejects an invalid chain. Wait until it has caught up. If its logs show that it rejects " +
					"no block, you can instead replace it in --beacon-api, and restart the members one by " +
					"one."
			}
		}
	}
	return ""
}

// findUnanswered finds the pods whose requests the cluster could not decide.
func findUnanswered(f *causeFacts) explainer {
	pods := make(map[string]explanation)
	for _, r := range f.Refusals {
		pod := format.PodName(r.Namespace, r.Pod)
		unanswered := r.Reason == string(signerreason.Unavailable) && !allUnverified(r)
		if unanswered && f.At.Sub(r.Last) < 2*f.Epoch {
			pods[pod] = explanation{
				sentence: "The cluster could not answer its requests. " +
					"Check the members first: their disks, and the network between them.",
				command: clusterStatusCommand, began: r.First,
			}
		}
	}
	return func(it *Item) explanation { return pods[it.Scope.Name()] }
}
