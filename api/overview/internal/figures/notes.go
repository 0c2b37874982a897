package figures

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

// Notes returns what an operator should know, but may have chosen or cannot change. Unlike an item,
// a note raises no alert. keys has the caller's pools and pods.
func Notes(f *facts.Facts, items *checks.List, c *access.Caller, keys *wire.KeyFigures) []string {
	notes := poolNotes(f, keys.Pools)
	if keys.Pods > 0 {
		notes = append(notes, forkNotes(f, items, c)...)
	}
	if isPublic := !f.GloasAt.IsZero(); isPublic && keys.Pods > 0 && len(f.Outlook.Nodes) == 0 {
		notes = append(notes, "The Izar fork exits every validator without a post-quantum key, and no beacon node "+
			"has said when. Give the servers --beacon-api, and run keysteward pq list.")
	}
	notes = append(notes, checks.PQNotes(f, c)...)
	notes = append(notes, checks.IzarNotes(f, c)...)
	if !c.Limited() {
		notes = append(notes, auditNotes(f)...)
	}
	if !c.Limited() && f.SeedUse() != nil && !f.IsSeedUseRecent() {
		notes = append(notes, checks.SeedUseText(f))
	}
	return notes
}

// poolNotes returns the notes about the pools that the caller sees.
func poolNotes(f *facts.Facts, pools []wire.Pool) (notes []string) {
	note := func(applies func(wire.Pool) bool, subject, advice string) {
		var names []string
		for _, pool := range pools {
			if applies(pool) {
				names = append(names, pool.Name)
			}
		}
		if len(names) > 0 {
			notes = append(notes, subject+": "+checks.FirstNames(names)+". "+advice)
		}
	}
	note(hasZeroCap, "Pools with builders whose maxExecutionPaymentGwei is 0",
		"Promised payments of these builders do not count, "+
			"so a bid that consists only of a promised payment never wins.")
	if f.Gloas.At.After(f.At) {
		note(hasEmptyBuilders, "Pools with an empty list of builders",
			"Prysm does not register their keys with MEV-Boost, even before Gloas.")
	}
	note(hasWarnings, "Pools with settings that may be mistakes", "Run keysteward pools get NAME to see them.")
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

// forkNotes says what is unchecked, so that the absence of an item is not taken for readiness.
func forkNotes(f *facts.Facts, items *checks.List, c *access.Caller) (notes []string) {
	forks := f.NearForks()
	for _, fork := range forks {
		var pods []string
		for _, n := range f.ClientNotes() {
			hasProxy := n.ScheduleUnread || n.GloasEpoch != nil
			if hasProxy && checks.ClientEpoch(n, fork) == nil && c.Sees(n.Namespace, n.Pod) {
				pods = append(pods, format.PodName(n.Namespace, n.Pod))
			}
		}
		if len(pods) > 0 {
			notes = append(notes,
				"Pods whose validator client's fork schedule cannot be read: "+checks.FirstNames(pods)+
					". Make sure that the client's release notes list the "+fork.Name+" fork at "+
					fork.At.Format(checks.ForkTimeLayout)+".")
		}
	}
	coveredByItem := items.First(checks.ForkUnprepared) != nil
	if len(forks) > 0 && !coveredByItem && !c.Limited() {
		var names []string
		for _, fork := range forks {
			names = append(names, fork.Name)
		}
		notes = append(notes, "Keysteward cannot verify the whole "+strings.Join(names, " and ")+
			" checklist in docs/validators/forks.md. "+checks.UncheckedForForks(f))
	}
	return notes
}

// auditNotes says how far the audit log reaches back, if no member writes an audit file. A member
// that has never answered does not count, and one of an older version may write a file.
func auditNotes(f *facts.Facts) []string {
	answered := false
	for _, r := range f.Reports {
		if r.ID != "" && !r.WithoutAuditFile {
			return nil
		}
		answered = answered || r.ID != ""
	}
	if !answered {
		return nil
	}
	return []string{events.RetentionNote(f.View, f.At)}
}
