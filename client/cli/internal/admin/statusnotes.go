package admin

import (
	"cmp"
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// indexNotes prints the state of each member's deposit index. It omits a complete one, unless all is set.
func indexNotes(g *kit.Grid, cluster wire.Cluster, all bool) {
	for _, node := range cluster.Nodes {
		e := node.DepositEvents
		isHealthy := e.Complete && e.Waiting.Code == ""
		if e != (wire.DepositEvents{}) && (all || !isHealthy) {
			g.Note("%s: %s", node.ID, indexText(e))
		}
	}
}

func indexText(e wire.DepositEvents) string {
	events := format.Plural(e.Events, "event")
	text := fmt.Sprintf("deposit index at block %d of %d (%d %%), %s", e.NextBlock, e.Head, 100*e.NextBlock/(e.Head+1), events)
	if e.Complete {
		text = fmt.Sprintf("deposit index up to date at block %d, %s", e.Head, events)
	}
	if e.Waiting.Code != "" {
		text += fmt.Sprintf("; waiting: %s (%s)", e.Waiting.Detail, e.Waiting.Code)
	}
	return text
}

// settingsNotes prints the deposit settings of all members, but only if the members do not all have the same settings.
func settingsNotes(g *kit.Grid, cluster wire.Cluster) {
	first := ""
	differ := false
	for _, node := range cluster.Nodes {
		hasOtherTerms := first != "" && node.Terms != "" && node.Terms != first
		differ = differ || hasOtherTerms
		first = cmp.Or(first, node.Terms)
	}
	for _, node := range cluster.Nodes {
		if differ && node.Terms != "" {
			g.Note("%s has different deposit settings: %s", node.ID, node.Terms)
		}
	}
}
