package checks

import (
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

var EntryIgnored = &Kind{
	Code: "entry-ignored", Severity: warning, Area: wire.AreaCluster,
	Alert: generalAlert, Runbook: remedyTable,
	When: "an entry in the node's file of tokens, certificates or OIDC roles is ignored, " +
		"because it has an [empty field](../reference/input-files.md#empty-values)",
}

var ignoredEntries = Check{Kinds: []*Kind{EntryIgnored}, Find: ignoredEntryItems}

// ignoredEntryItems returns one item for each file of this node that has ignored entries.
func ignoredEntryItems(f *facts.Facts) (items []Item) {
	for _, e := range f.IgnoredEntries {
		if n := len(items); n == 0 || items[n-1].Object != e.File {
			items = append(items, Item{
				Kind: EntryIgnored, Object: e.File, Title: "Entries of " + e.File + " match nobody",
				Text: "They are ignored, because an empty field would grant more access.",
				Action: "Give each empty field a value, or remove the entry. " +
					"If the entry should not have that limit, remove only the field.",
			})
		}
		items[len(items)-1].Text += " In " + e.Entry + ", " + e.Field + " is empty."
	}
	return items
}
