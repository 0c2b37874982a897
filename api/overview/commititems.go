package overview

import (
	"cmp"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

// commitStallReason returns why writes do not commit, or "" if they do. Only the reports of the
// leader and of the members that are furthest ahead count. A member that is behind them may simply
// not have received a commit that did happen.
func (ov *fullOverview) commitStallReason(status node.Status) (detail string) {
	var newest uint64
	for _, r := range ov.reports {
		newest = max(newest, r.Applied)
	}
	if status.AppliedIndex > newest { // The reports are older than the last commit.
		return ""
	}
	for _, m := range ov.cluster.Members {
		r := ov.reports[m.ID]
		if !r.unreachable && r.Applied == newest {
			detail = cmp.Or(detail, r.Failing[node.CommitsCheck])
		}
	}
	if leader := ov.reports[status.ElectedID]; !leader.unreachable {
		detail = cmp.Or(leader.Failing[node.CommitsCheck], detail)
	}
	return detail
}

// commitItems returns the items about writes that do not commit. The item for a stall of all writes
// has no grace period, because the readiness check that it relies on fails only after a delay.
// There are no items without an elected leader, because the item "No leader" covers that case.
func (ov *fullOverview) commitItems(status node.Status) (items []item) {
	if status.ElectedID == "" || status.Removed {
		return nil
	}
	if detail := ov.commitStallReason(status); detail != "" {
		return []item{{
			kind:             attention.WritesStalled,
			title:            "Writes do not commit",
			visibleToLimited: allCallers,
			command:          clusterStatusCommand,
			text:             withReason(ov.outageText(), detail),
			action: "Repair any member that another item names. Otherwise check that large " +
				"packets pass between the members (MTU), and that a majority of their disks write.",
		}}
	}
	for _, m := range ov.cluster.Members {
		detail := ov.reports[m.ID].Failing[node.CommitsCheck]
		// A member that lags by more than maxLag entries has an item already.
		if detail != "" && m.State == wire.MemberStateLagging && m.Lag <= maxLag {
			items = append(items, laggingItem(m,
				withReason("The other members commit writes, but its /readyz reports", detail)))
		}
	}
	return items
}

func laggingItem(m wire.MemberFigures, text string) item {
	return item{
		kind: attention.MemberLagging, object: m.ID, title: m.Name + " lags behind", grace: memberGrace, text: text,
		action: "Check its disk, processor and network, also for large packets (MTU).", command: clusterStatusCommand,
	}
}
