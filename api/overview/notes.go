package overview

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/format"
)

// A note says what an operator should know, but may have chosen or cannot change. Unlike an item,
// it raises no alert.

// poolNotes returns the notes about the pools that the caller sees.
func (ov *fullOverview) poolNotes(pools []wire.Pool) (notes []string) {
	note := func(applies func(wire.Pool) bool, subject, advice string) {
		var names []string
		for _, pool := range pools {
			if applies(pool) {
				names = append(names, pool.Name)
			}
		}
		if len(names) > 0 {
			notes = append(notes, subject+": "+firstNames(names)+". "+advice)
		}
	}
	note(hasZeroCap, "Pools with builders whose maxExecutionPaymentGwei is 0",
		"Their promised payments do not count, so a relay that promises its whole bid never wins.")
	if ov.gloas.At.After(ov.at) {
		note(hasEmptyBuilders, "Pools with an empty list of builders",
			"Prysm does not register their keys with MEV-Boost, even before Gloas.")
	}
	note(hasWarnings, "Pools with settings that can be mistakes", "Run keysteward pools get NAME to see them.")
	note(hasLostBlock, "Pools with a pod whose last block was lost",
		"Run keysteward pools get NAME before you stop another pod.")
	return notes
}

func hasLostBlock(p wire.Pool) bool {
	return slices.ContainsFunc(p.Pods, func(pod wire.PoolPod) bool {
		return pod.Results != nil && slices.Contains(pod.Results.Faults, "lost-block")
	})
}

func hasZeroCap(p wire.Pool) bool {
	isZero := func(b wire.Builder) bool { return b.MaxExecutionPaymentGwei == 0 }
	return p.Spec.Builders != nil && slices.ContainsFunc(*p.Spec.Builders, isZero)
}

func hasEmptyBuilders(p wire.Pool) bool { return p.Spec.Builders != nil && len(*p.Spec.Builders) == 0 }

func hasWarnings(p wire.Pool) bool { return len(p.Warnings) > 0 }

// gloasNotes says what is unchecked, so that the absence of an item is not taken for readiness.
func (ov *fullOverview) gloasNotes(view *fsm.View, c *access.Caller) (notes []string) {
	if !ov.isGloasNear() {
		return nil
	}
	var pods []string
	for _, n := range ov.clientNotes() {
		if n.ScheduleUnread && c.Sees(n.Namespace, n.Pod) {
			pods = append(pods, format.PodName(n.Namespace, n.Pod))
		}
	}
	if len(pods) > 0 {
		notes = append(notes,
			"Pods whose validator client's schedule cannot be read, and is unchecked: "+firstNames(pods)+
				". Make sure that the client's release notes name Gloas on "+ov.gloas.At.Format(forkTimeLayout)+".")
	}
	coveredByItem := slices.ContainsFunc(ov.items, func(it item) bool { return it.kind == attention.ForkUnprepared })
	if !coveredByItem && !c.Limited() {
		notes = append(notes,
			"Part of the checklist for Gloas in docs/validators/forks.md is unchecked. "+ov.uncheckedForGloas(view))
	}
	return notes
}

// auditNotes says how far the audit log reaches back, if no member writes an audit file. A member
// that has never answered does not count, and one of an older version may write a file.
func (ov *fullOverview) auditNotes(view *fsm.View) []string {
	answered := false
	for _, r := range ov.reports {
		if r.ID != "" && !r.WithoutAuditFile {
			return nil
		}
		answered = answered || r.ID != ""
	}
	if !answered {
		return nil
	}
	return []string{events.RetentionNote(view, ov.at)}
}
