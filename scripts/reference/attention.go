package main

import (
	"cmp"
	"fmt"
	"maps"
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
	fmt.Fprintf(&table,
		"\n## Items about %s\n\n| code | severity | listed when | alert |\n| --- | --- | --- | --- |\n", subject)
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

const alertCodesFormat = `{{- /* Written by make generate from api/overview/internal/checks: ` +
	`change it there. monitoring.yaml uses these lists. */}}
{{- define "keysteward.alertCodes" }}
%s{{- end }}

{{- define "keysteward.codesWithoutAlert" }}
[%s]
{{- end }}
`

// alertCodes returns the chart's templates that list the codes of each alert.
func alertCodes() string {
	codes := make(map[string][]string)
	for _, k := range attention.All() {
		codes[k.Alert()] = append(codes[k.Alert()], k.Code())
	}
	list := func(alert string) string {
		return strings.Join(slices.Sorted(slices.Values(codes[alert])), ", ")
	}
	const (
		noAlert = ""
		// generalAlert needs no list, because it fires for all remaining codes.
		generalAlert = "KeystewardNeedsAttention"
	)
	var rows strings.Builder
	for _, alert := range slices.Sorted(maps.Keys(codes)) {
		if alert != noAlert && alert != generalAlert {
			fmt.Fprintf(&rows, "%s: [%s]\n", alert, list(alert))
		}
	}
	return fmt.Sprintf(alertCodesFormat, rows.String(), list(noAlert))
}
