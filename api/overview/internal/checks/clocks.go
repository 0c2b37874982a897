package checks

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

var MemberClock = &Kind{
	Code: "member-clock", Severity: warning, Area: wire.AreaCluster,
	Alert: generalAlert, Runbook: "a-clock-is-wrong",
	When: "a member's [clock](../validators/validators.md#clocks) " +
		"has differed by more than 3 seconds for 30 seconds",
}

var memberClocks = Check{Kinds: []*Kind{MemberClock}, Find: clockItems}

func clockItems(f *facts.Facts) (items []Item) {
	for m := range f.Reachable() {
		detail := clockDifference(f, m)
		if detail == "" {
			continue
		}
		items = append(items, Item{
			Kind: MemberClock, Object: m.ID, Title: "The clock of " + m.Name + " differs", Grace: memberGrace,
			Text: withReason("The clock may be wrong", detail) +
				" A node with a wrong clock miscalculates the current slot and the expiry of tokens and certificates.",
			Action: "Compare the clocks of all members' machines with a time server, and correct the wrong ones. " +
				"Until then, release no keystores.",
		})
	}
	return items
}

// clockDifference says how a member's clock differs, if it does. It also uses the other members'
// measurements, because the member's own report can be missing.
func clockDifference(f *facts.Facts, m wire.MemberFigures) string {
	var differences []string
	for _, other := range f.Cluster.Members {
		r := f.Reports[other.ID]
		offset, suspected := r.SuspectClocks[m.ID]
		if !suspected || r.Unreachable {
			continue
		}
		direction := "ahead of"
		if offset < 0 {
			direction = "behind"
		}
		differences = append(differences, fmt.Sprintf("it is %v %s %s",
			offset.Abs().Round(time.Second), direction, other.Name))
	}
	return cmp.Or(strings.Join(differences, "; "), f.Reports[m.ID].Failing[facts.ClockCheck])
}
