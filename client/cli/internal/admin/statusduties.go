package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

func dutyCountsText(n wire.DutyCounts) string {
	text := fmt.Sprintf("%d of %s", n.Attested, format.Plural(int(n.Attested+n.MissedAttestations), "attestation"))
	if due := n.Proposed + n.MissedProposals; due > 0 {
		text += fmt.Sprintf(", %d of %s", n.Proposed, format.Plural(int(due), "proposal"))
	}
	if n.LostPayloads > 0 {
		text += fmt.Sprintf(" (%d without payload)", n.LostPayloads)
	}
	if due := n.SyncMessages + n.MissedSyncMessages; due > 0 {
		text += fmt.Sprintf(", %d of %s", n.SyncMessages, format.Plural(int(due), "sync message"))
	}
	return text
}

// periodText describes the period that the duty counts cover.
func periodText(d wire.ChainDuties) string {
	text := fmt.Sprintf("within 24 hours, up to epoch %d", d.Epoch)
	if !d.Since.IsZero() {
		text = fmt.Sprintf("from %s up to epoch %d", d.Since.Local().Format(dayAndTime), d.Epoch)
	}
	if d.UnreadEpochs > 0 {
		text += fmt.Sprintf(", excluding %s that no beacon node could provide", format.Plural(d.UnreadEpochs, "epoch"))
	}
	return text
}

// chainDuties prints how the validators performed their duties on the chain. It lists the pods that
// missed a duty, or all pods with --output wide.
func (v *statusView) chainDuties() {
	d := v.ChainDuties
	if len(d.Hours) > 0 {
		v.summaryLine("Duties", dutyCountsText(d.Day)+" on the chain "+periodText(d))
	} else if len(d.Pods) > 0 {
		v.summaryLine("Duties", fmt.Sprintf("on the chain in epoch %d", d.Epoch))
	}
	if len(d.Pools) > 1 {
		for _, g := range d.Pools {
			v.summaryLine("", fmt.Sprintf("pool %s in that epoch: %s", g.Pool, dutyCountsText(g.Counts)))
		}
	}
	pods := slices.DeleteFunc(slices.Clone(d.Pods), func(g wire.DutyGroup) bool {
		return !v.wide && len(d.Hours) > 0 && g.Counts.MissedAttestations+g.Counts.MissedProposals+g.FailingSync == 0
	})
	printFirstItems(v, "", pods, func(g wire.DutyGroup) string {
		who := cmp.Or(joinNonEmpty("/", g.Namespace, g.Pod), "unassigned or shared keys of pool "+g.Pool)
		return joinNonEmpty("; ", who+" in that epoch: "+dutyCountsText(g.Counts), string(g.Why))
	})
	proposal := func(what string) func(wire.Proposal) string {
		return func(p wire.Proposal) string {
			text := fmt.Sprintf("%s %s slot %d at %s",
				cmp.Or(joinNonEmpty("/", p.Namespace, p.Pod), "pool "+p.Pool), what, p.Slot,
				p.At.Local().Format(time.TimeOnly))
			return joinNonEmpty(": ", text, string(p.Why), p.Refusal)
		}
	}
	missed := slices.Clone(d.MissedProposals)
	slices.Reverse(missed)
	printFirstItems(v, "", missed, proposal("missed the block of"))
	lost := slices.Clone(d.LostPayloads)
	slices.Reverse(lost)
	printFirstItems(v, "", lost, proposal("lost the payload of"))
	mispaid := slices.Clone(d.PaidElsewhere)
	slices.Reverse(mispaid)
	printFirstItems(v, "", mispaid, func(p wire.Proposal) string {
		return proposal("proposed in")(p) + " and paid " + joinNonEmpty(" instead of ", p.PaidTo, p.OwedTo)
	})
	if n := d.Day.PaymentUnknown; n > 0 {
		v.summaryLine("", format.Plural(int(n), "block")+" whose payment is unknown")
	}
	printFirstItems(v, "Upcoming", d.Upcoming, proposal("proposes in"))
}

// confirmations prints the last known state of the beacon nodes that each member uses to confirm
// attestations. It also prints their source and target checkpoints if a beacon node disagrees, or
// with --output wide.
func (v *statusView) confirmations() {
	label := "Confirm"
	var details []string
	differ := false
	for _, c := range v.Confirmations {
		var views []string
		for _, b := range c.BeaconNodes {
			views = append(views, b.Host+" "+strings.ReplaceAll(b.State, "-", " "))
			differ = differ || b.State == "differs"
			if b.Source != "" {
				details = append(details, fmt.Sprintf("%s has source %s and target %s", b.Host, b.Source, b.Target))
			} else if b.Detail != "" {
				details = append(details, b.Host+": "+b.Detail)
			}
		}
		v.summaryLine(label, fmt.Sprintf("%s needs %d of %d (%s): %s",
			c.Member, c.Needed, len(views), c.Mode, strings.Join(views, ", ")))
		label = ""
	}
	if differ || v.wide {
		slices.Sort(details)
		for _, detail := range slices.Compact(details) {
			v.summaryLine("", detail)
		}
	}
}

// printFirstItems prints the first itemsPerCode elements of a list, or all of them with --output
// wide.
func printFirstItems[T any](v *statusView, label string, list []T, text func(T) string) {
	for i, element := range list {
		if i == itemsPerCode && !v.wide {
			v.summaryLine("", fmt.Sprintf("and %d more (--output wide)", len(list)-i))
			return
		}
		v.summaryLine(label, text(element))
		label = ""
	}
}

const dayAndTime = "Jan 2 15:04"

// chain prints the current fork, the state of finality, and the scheduled forks.
func (v *statusView) chain() {
	c := v.Chain
	finality := ""
	switch {
	case !c.StartsAt.IsZero():
		finality = "genesis on " + c.StartsAt.Local().Format(dayAndTime)
	case c.NotFinalizing:
		finality = fmt.Sprintf("not finalizing since epoch %d", c.FinalizedEpoch)
	case c.FinalizedEpoch > 0:
		finality = fmt.Sprintf("finalized up to epoch %d", c.FinalizedEpoch)
	}
	if c.Fork.Name != "" || finality != "" {
		v.summaryLine("Chain", c.Fork.Name, finality)
	}
	for _, f := range c.ScheduledForks {
		advice := "update all clients before then (this command cannot check all of them)"
		if !f.Known {
			advice = "this version does not support the fork"
		}
		v.summaryLine("Fork", fmt.Sprintf("%s on %s, in epoch %d: %s",
			f.Name, f.At.Local().Format(dayAndTime), f.Epoch, advice))
	}
}

func (v *statusView) depositQueue() {
	q := v.Deposits.Queue
	if q.Keys == 0 {
		return
	}
	text := fmt.Sprintf("%s in the chain's queue of %s",
		format.Plural(q.Keys, "key"), format.Plural(q.Length, "deposit"))
	if v.Chain.NotFinalizing {
		text += ", waiting for finality"
	} else if !q.LastExpected.IsZero() {
		text += ", until about " + q.LastExpected.Local().Format(dayAndTime)
	}
	v.summaryLine("Queue", text)
}
