package admin

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

func countsText(n wire.DutyCounts) string {
	text := fmt.Sprintf("%d of %s", n.Attested, format.Plural(int(n.Attested+n.MissedAttestations), "attestation"))
	if due := n.Proposed + n.MissedProposals; due > 0 {
		text += fmt.Sprintf(", %d of %s", n.Proposed, format.Plural(int(due), "proposal"))
	}
	return text
}

// chainDuties prints how the validators performed their duties on the chain. It lists the pods that missed a duty, or all
// pods with --output wide.
func (v *statusView) chainDuties() {
	d := v.ChainDuties
	if len(d.Hours) > 0 {
		v.figure("Duties", fmt.Sprintf("%s on the chain within 24 hours, up to epoch %d", countsText(d.Day), d.Epoch))
	} else if len(d.Pods) > 0 {
		v.figure("Duties", fmt.Sprintf("on the chain in epoch %d", d.Epoch))
	}
	if len(d.Pools) > 1 {
		for _, g := range d.Pools {
			v.figure("", fmt.Sprintf("pool %s in that epoch: %s", g.Pool, countsText(g.Counts)))
		}
	}
	pods := slices.DeleteFunc(slices.Clone(d.Pods), func(g wire.DutyGroup) bool {
		return !v.all && len(d.Hours) > 0 && g.Counts.MissedAttestations+g.Counts.MissedProposals == 0
	})
	someOf(v, "", pods, func(g wire.DutyGroup) string {
		return joined("; ", cmp.Or(joined("/", g.Namespace, g.Pod),
			"unassigned or shared keys of pool "+g.Pool)+" in that epoch: "+countsText(g.Counts), string(g.Why))
	})
	proposal := func(what string) func(wire.Proposal) string {
		return func(p wire.Proposal) string {
			return fmt.Sprintf("%s %s slot %d at %s", cmp.Or(joined("/", p.Namespace, p.Pod), "pool "+p.Pool), what, p.Slot,
				p.At.Local().Format(time.TimeOnly))
		}
	}
	missed := slices.Clone(d.MissedProposals)
	slices.Reverse(missed)
	someOf(v, "", missed, proposal("missed the block of"))
	someOf(v, "Upcoming", d.Upcoming, proposal("proposes in"))
}

// someOf prints the first itemsPerCode elements of a list, or all of them with --output wide.
func someOf[T any](v *statusView, label string, list []T, text func(T) string) {
	for i, element := range list {
		if i == itemsPerCode && !v.all {
			v.figure("", fmt.Sprintf("and %d more (--output wide)", len(list)-i))
			return
		}
		v.figure(label, text(element))
		label = ""
	}
}
