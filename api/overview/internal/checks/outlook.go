package checks

import (
	"fmt"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

var (
	DutiesUnknown = &Kind{
		Code: "duties-unknown", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "for one epoch, a usable beacon node has not answered requests about duties, or the chain has had " +
			"too few votes to end a quarantine",
		Notes: []string{
			"It is also listed if forks, finality or queued deposits cannot be read for two epochs.",
		},
	}
	ForkUnknown = &Kind{
		Code: "fork-unknown", Severity: critical, Area: wire.AreaKeys,
		Alert: "KeystewardForkUnsupported", Runbook: "a-fork-is-not-supported",
		When: "this version does not support the chain's current fork, or [a fork that is due within 14 " +
			"days](../validators/forks.md#later-forks)",
	}
	SlotLength = &Kind{
		Code: "slot-length", Severity: critical, Area: wire.AreaKeys,
		Alert: "KeystewardForkUnsupported", Runbook: "a-fork-is-not-supported",
		When: "the chain's slot length differs from the one that the cluster assumes, now or within 14 days",
	}
	ChainNotFinalizing = &Kind{
		Code: "chain-not-finalizing", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "the finalized epoch is more than five epochs old",
	}
)

var chainOutlook = Check{Kinds: []*Kind{ForkUnknown, SlotLength, ChainNotFinalizing, DutiesUnknown}, Find: outlookItems}

// outlookItems returns the items about the chain as a whole. They come from the outlook, which is
// what the leader last read from its beacon nodes about forks, finality and queued deposits.
func outlookItems(f *facts.Facts) (items []Item) {
	o := f.Outlook
	for _, fork := range o.UnknownForks(f.At.Add(watcher.ForkNotice)) {
		it := Item{
			Kind:   ForkUnknown,
			Object: fork.Name,
			Scope:  scope.Everyone(), IsPublic: true,
			Title:  "This version does not know the fork " + fork.Name,
			Text:   fmt.Sprintf("It applies from epoch %d, on %s. ", fork.Epoch, fork.At.Format(ForkTimeLayout)),
			Action: "Upgrade Keysteward and the validator clients to versions that support the fork.",
		}
		if fork.IsIzar() {
			it.Title = "This version follows a draft of the fork Izar"
			it.Text += "The draft is from 31 December 2026, and no real validator client has run with it. " +
				"From the fork on, deposits, signed exits and the remote signer end."
		} else {
			it.Text += "From then on, deposits stop, and the signer refuses messages that it cannot hash."
		}
		items = append(items, it)
	}
	if change := o.OtherSlots; change.ToMs != 0 {
		when := "Now"
		if change.At.After(f.At) {
			when = "From " + change.At.Format(ForkTimeLayout)
		}
		items = append(items, Item{
			Kind:  SlotLength,
			Scope: scope.Everyone(), IsPublic: true,
			Title: "The chain changes the length of its slots",
			Text: fmt.Sprintf(
				"%s a slot lasts %d ms, but the cluster assumes %d ms. "+
					"If slots are shorter than assumed, the cluster stops signing duties.",
				when, change.ToMs, change.FromMs),
			Action: "Upgrade Keysteward to a version that supports the change. " +
				"On a custom network, check --seconds-per-slot.",
		})
	}
	if o.Finality.IsStalled() {
		items = append(items, Item{
			Kind:  ChainNotFinalizing,
			Scope: scope.Everyone(), IsPublic: true,
			Title: "The beacon chain does not finalize",
			Text: fmt.Sprintf("In epoch %d, the last finalized epoch is %d. "+
				"Deposits wait, and each missed attestation costs more than usual.",
				o.Finality.Present, o.Finality.Finalized),
			Action: "Compare with a beacon node of another client, " +
				"because yours may be on a minority chain. Keep the validators running.",
		})
	}
	if o.Problem != "" {
		items = append(items, Item{
			Kind: DutiesUnknown, Title: "Forks, finality or queued deposits cannot be read", Grace: 2 * f.Epoch,
			Text: withReason("The status may show outdated values for them", o.Problem),
			Action: "Check that the beacon node serves its configuration, " +
				"its finality checkpoints and its pending deposits.",
		})
	}
	return items
}

var unreadableDuties = Check{Kinds: []*Kind{DutiesUnknown}, Find: unreadableItems}

func unreadableItems(f *facts.Facts) []Item {
	if f.ChainProblem == "" {
		return nil
	}
	return []Item{{
		Kind: DutiesUnknown, Title: "Duties cannot be read from the chain", Grace: f.Epoch,
		Text: withReason(
			"Missed duties and keys that run elsewhere can go unnoticed, and imported keys can stay in quarantine",
			f.ChainProblem),
		Action: "Check that the beacon node serves blocks, committees and proposer duties.",
	}}
}
