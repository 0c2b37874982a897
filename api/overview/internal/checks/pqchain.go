package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

var PQChainUnread = &Kind{
	Code: "pq-chain-unread", Severity: warning, Area: wire.AreaKeys, IsAhead: true,
	Alert: izarWarningAlert, Runbook: izarRunbook,
	When: "for five minutes, the leader cannot read the requests for Izar from the contract or the beacon state",
}

var pqChainReading = Check{Kinds: []*Kind{PQChainUnread}, Find: pqChainItems}

func pqChainItems(f *facts.Facts) []Item {
	const grace = 5 * time.Minute
	leader := f.Reports[f.Cluster.Leader]
	if f.PQ == nil || leader.PQChainProblem == "" {
		return nil
	}
	return []Item{{
		Kind: PQChainUnread, Since: leader.PQChainProblemSince, Grace: grace,
		Title: "The requests for Izar cannot be read from the chain",
		Text: withReason("The validators' states may be outdated, and a consolidation into another owner's "+
			"validator would go unnoticed", leader.PQChainProblem),
		Action:  "Check the leader's execution client and beacon node, and the address of the registration contract.",
		Command: "keysteward pq list --refresh",
	}}
}
