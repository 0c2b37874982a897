package checks

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var AccessSpansPools = &Kind{
	Code: "access-spans-pools", Severity: warning, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: remedyTable,
	When: "a rule of `--pods`, or a token for a namespace or pod, [names no pool](../operate/access.md#pods) " +
		"and has access to several pools",
}

var broadGrants = Check{Kinds: []*Kind{AccessSpansPools}, Find: broadGrantItems}

func broadGrantItems(f *facts.Facts) (items []Item) {
	for _, grant := range f.BroadGrants {
		items = append(items, broadGrantItem(grant))
	}
	return items
}

func broadGrantItem(g access.BroadGrant) Item {
	const maxNamed = 5
	pools := strings.Join(g.Pools[:min(len(g.Pools), maxNamed)], ", ")
	if len(g.Pools) > maxNamed {
		pools += fmt.Sprintf(" and %d more", len(g.Pools)-maxNamed)
	}
	it := Item{
		Kind: AccessSpansPools, Object: cmp.Or(g.Rule, g.Namespace),
		Title: "The rule " + g.Rule + " of --pods has access to several pools",
		Text: "Its pods can take keys of the pools " + pools + ", and can trigger deposits " +
			"in the pools for which the cluster pays.",
		Action: "Add :pool=NAME to the rule, and restart the servers one by one.",
	}
	if g.Rule == "" {
		it.Title = "Tokens of namespace " + g.Namespace + " have access to several pools"
		it.Text = fmt.Sprintf(
			"%s, such as %s, can take keys of the pools %s, "+
				"and can trigger deposits in the pools for which the cluster pays.",
			format.Plural(len(g.Tokens), "token"), g.Tokens[0], pools)
		it.Action = "Create new tokens with keysteward tokens create --pool NAME, and revoke the old ones."
		it.Command = "keysteward tokens list"
	}
	return it
}
