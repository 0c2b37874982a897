package checks

import (
	"cmp"
	"fmt"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

var (
	WritesStalled = &Kind{
		Code: "writes-stalled", Severity: critical, Area: wire.AreaCluster, LosesDuties: true,
		Alert: generalAlert, Runbook: "writes-do-not-commit",
		When: "a leader is elected, but its writes have not been committed for 5 seconds",
	}
	MemberLagging = &Kind{
		Code: "member-lagging", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: remedyTable,
		When: "for 30 seconds, a member has been over 1,000 log entries behind, " +
			"or has applied no entries while other members did",
	}
)

var stalledCommits = Check{Kinds: []*Kind{WritesStalled, MemberLagging}, Find: commitItems}

// commitItems returns the items about writes that do not commit. The item for a stall of all writes
// has no grace period, because the readiness check that it relies on fails only after a delay.
// There are no items without an elected leader, because the item "No leader" covers that case.
// It also covers an elected node that waits because of its old address.
func commitItems(f *facts.Facts) (items []Item) {
	if f.Status.ElectedID == "" || f.Status.Removed || oldAddressReason(f) != "" {
		return nil
	}
	if detail := commitStallReason(f); detail != "" {
		return []Item{{
			Kind:    WritesStalled,
			Title:   "Writes do not commit",
			Scope:   scope.Everyone(),
			Command: clusterStatusCommand,
			Text:    withReason(outageText(f), detail),
			Brief:   briefly(outageText(f)+".", adviceTellOperator),
			Action: "If another item names a member, repair that member. Otherwise check that large packets pass " +
				"between the members (MTU), and that a majority of them can write to disk.",
		}}
	}
	for _, m := range f.Cluster.Members {
		detail := f.Reports[m.ID].Failing[node.CommitsCheck]
		// A member that lags by more than MaxLag entries has an item already.
		if detail != "" && m.State == wire.MemberStateLagging && m.Lag <= facts.MaxLag {
			items = append(items, laggingItem(m,
				withReason("The other members commit writes, but this member's /readyz reports", detail)))
		}
	}
	return items
}

// commitStallReason returns why writes do not commit, or "" if they do. Only the reports of the
// leader and of the members that are furthest ahead count. A member that is behind them may simply
// not have received a commit that did happen.
func commitStallReason(f *facts.Facts) (detail string) {
	var newest uint64
	for _, r := range f.Reports {
		newest = max(newest, r.Applied)
	}
	if f.Status.AppliedIndex > newest { // The reports are older than the last commit.
		return ""
	}
	for _, m := range f.Cluster.Members {
		r := f.Reports[m.ID]
		if !r.Unreachable && r.Applied == newest {
			detail = cmp.Or(detail, r.Failing[node.CommitsCheck])
		}
	}
	if leader := f.Reports[f.Status.ElectedID]; !leader.Unreachable {
		detail = cmp.Or(leader.Failing[node.CommitsCheck], detail)
	}
	return detail
}

var laggingMembers = Check{Kinds: []*Kind{MemberLagging}, Find: lagItems}

// lagItems returns the items about members that lack many log entries.
func lagItems(f *facts.Facts) (items []Item) {
	for m := range f.Reachable() {
		if m.Lag > facts.MaxLag {
			items = append(items, laggingItem(m,
				fmt.Sprintf("It is %d log entries behind, and cannot lead until it has caught up.", m.Lag)))
		}
	}
	return items
}

func laggingItem(m wire.MemberFigures, text string) Item {
	return Item{
		Kind: MemberLagging, Object: m.ID, Title: m.Name + " lags behind", Grace: memberGrace, Text: text,
		Action:  "Check its disk, processor and network, including whether large packets pass (MTU).",
		Command: clusterStatusCommand,
	}
}
