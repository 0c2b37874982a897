package checks

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var SourceNotJustified = &Kind{
	Code: "source-not-justified", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
	Alert: generalAlert, Runbook: "keys-wait-for-the-chain",
	When: "for two epochs, the chain's justified epoch has been lower than the [source epoch that moved or " +
		"restored keys need](../validators/validators.md#when-the-chain-does-not-justify), or lower than the " +
		"[source epoch in new slashing protection files for " +
		"keystores](../validators/validators.md#in-the-file-for-keystores)",
	Notes: []string{
		"There is one item for each pool. It [replaces](#items-and-their-causes) the other items about a pod or " +
			"pool only if all keys of that pod or pool are waiting.",
		"A separate item covers all pods with keystores, and does not replace any other item.",
	},
}

var waitingSources = Check{Kinds: []*Kind{SourceNotJustified}, Find: sourceWaitItems}

// sourceWaitItems returns one item for each pool with waiting keys.
func sourceWaitItems(f *facts.Facts) (items []Item) {
	w := f.SourceWait
	for _, name := range slices.Sorted(maps.Keys(w.Pools)) {
		p := w.Pools[name]
		var pods []scope.Scope
		for _, pod := range w.Pods[name] {
			pods = append(pods, holderScope(name, pod))
		}
		items = append(items, Item{
			Kind: SourceNotJustified, Scope: scope.Pool(name).AlsoFor(pods...),
			Title: "Keys of pool " + name + " cannot attest until the chain justifies an epoch",
			Text:  p.Text(), Action: p.Advice(), Command: p.Command(),
		})
	}
	return items
}

func findSourceWait(f *causeFacts) explainer {
	own := make(map[string]*Item)
	for i := range f.list.items {
		if it := &f.list.items[i]; it.Kind == SourceNotJustified {
			own[it.Scope.Name()] = it
		}
	}
	//nolint:gosec // a past epoch
	startOf := func(epoch uint64) time.Time { return f.Genesis.Add(time.Duration(epoch) * f.Epoch) }
	return func(it *Item) explanation {
		n := f.SourceWait.Counts[it.Scope.Name()]
		if n.Waiting == 0 || it.Reason == ReasonSync { // Only attestations are blocked.
			return explanation{}
		}
		e := explanation{sentence: waitSentence(n, it.Scope.Name()), began: startOf(n.First)}
		if n.Waiting == n.All && !it.Since.Before(startOf(n.Last)) {
			e.standIn = own[n.Pool]
		}
		return e
	}
}

func waitSentence(n facts.WaitCount, object string) string {
	owner := "pod"
	if object == n.Pool {
		owner = "pool"
	}
	verb := "wait"
	if n.Waiting == 1 {
		verb = "waits"
	}
	return fmt.Sprintf("%d of the %s's %s %s for the chain to justify an epoch. Changing the pod does not help.",
		n.Waiting, owner, format.Plural(n.All, "key"), verb)
}
