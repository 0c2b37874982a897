package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
)

// attentionTables returns the manual's sections about attention items.
func attentionTables() string {
	return attentionTable("the cluster", wire.AreaCluster) +
		attentionTable("validator keys", wire.AreaKeys) +
		attentionTable("deposits", wire.AreaDeposits) +
		attentionTable("logical clouds", wire.AreaClouds)
}

// attentionTable returns the section about one area, with the critical items first.
func attentionTable(subject string, area wire.Area) string {
	kinds := slices.DeleteFunc(attention.All(), func(k *attention.Kind) bool { return k.Area() != area })
	slices.SortFunc(kinds, func(a, b *attention.Kind) int {
		return cmp.Or(cmp.Compare(a.Severity(), b.Severity()), cmp.Compare(a.Code(), b.Code()))
	})
	var table, notes strings.Builder
	fmt.Fprintf(&table, "\n### Items about %s\n\n| code | severity | listed when | alert |\n| --- | --- | --- | --- |\n", subject)
	for _, k := range kinds {
		fmt.Fprintf(&table, "| [`%s`](../runbook.md#%s) | %s | %s | %s |\n",
			k.Code(), k.Runbook(), k.Severity(), k.When(), cmp.Or(k.Alert(), "none"))
		switch list := k.Notes(); {
		case len(list) == 1:
			fmt.Fprintf(&notes, "- `%s`: %s\n", k.Code(), list[0])
		case len(list) > 1:
			fmt.Fprintf(&notes, "- `%s`:\n  - %s\n", k.Code(), strings.Join(list, "\n  - "))
		}
	}
	if notes.Len() == 0 {
		return table.String()
	}
	return table.String() + "\n" + notes.String()
}
