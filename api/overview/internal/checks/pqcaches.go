package checks

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/format"
)

const (
	cachesRunbook = "a-cache-is-missing"
	// cacheGrace lets the members copy new caches.
	cacheGrace = 10 * time.Minute
	// lostCacheGrace outlasts the restart of the only member that has a new cache.
	lostCacheGrace = 2 * time.Minute
)

var (
	CachesMissing = &Kind{
		Code: "pq-caches-missing", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: cachesRunbook,
		When: "a member, or a majority, has lacked caches of post-quantum keys for 10 minutes",
	}
	CachesLost = &Kind{
		Code: "pq-caches-lost", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: cachesRunbook,
		When: "for 2 minutes, no reachable member has had a cache of a requested post-quantum key",
	}
	CachesUnsaved = &Kind{
		Code: "pq-caches-unsaved", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: cachesRunbook,
		When: "the destination of scheduled backups has lacked caches for 10 minutes",
	}
)

var pqCaches = Check{Kinds: []*Kind{CachesMissing, CachesLost, CachesUnsaved}, Find: cacheItems}

func cacheItems(f *facts.Facts) (items []Item) {
	// Each member that lacks a cache has asked the others for it, so the worst report counts.
	var lost pqcache.Report
	withoutMajority := 0
	for m := range f.Reachable() {
		r := f.Reports[m.ID].Caches
		withoutMajority = max(withoutMajority, r.WithoutMajority-r.Lost)
		if r.LostRequested > lost.LostRequested || (r.LostRequested == lost.LostRequested && r.Lost > lost.Lost) {
			lost = r
		}
		if r.Missing > r.Lost {
			items = append(items, Item{
				Kind: CachesMissing, Object: m.ID, Grace: cacheGrace,
				Title: m.Name + " lacks caches of post-quantum keys",
				Text:  withReason("It has yet to fetch "+format.Plural(r.Missing-r.Lost, "cache"), r.Problem),
				Action: "Wait if the number falls. " +
					"Otherwise enlarge its disk, or repair its link to the other members.",
			})
		}
		// A lost cache is missing at the destination too, and has its own item.
		if r.Unsaved > r.Lost || (r.BackupProblem != "" && r.Lost == 0) {
			items = append(items, Item{
				Kind: CachesUnsaved, Title: "The backups lack caches of post-quantum keys", Grace: cacheGrace,
				Text: withReason(unsavedText(r.Unsaved), r.BackupProblem),
				Action: "Wait if the number falls. " +
					"Otherwise repair the destination. The leader retries automatically.",
				Command: "keysteward backup status",
			})
		}
	}
	if withoutMajority > 0 {
		items = append(items, Item{
			Kind: CachesMissing, Title: "Caches of post-quantum keys lack a majority", Grace: cacheGrace,
			Text: "A majority of the voters lacks " + format.Plural(withoutMajority, "cache") +
				". A lost disk could take the last copy, and no request is sent for these keys.",
			Action: "Start the members that are down, and repair those that lack caches. Until then, replace no disk.",
		})
	}
	if lost.Lost > 0 {
		items = append(items, lostCachesItem(lost))
	}
	return items
}

func unsavedText(unsaved int) string {
	if unsaved == 0 {
		return "The leader cannot check which caches the destination has"
	}
	return "The leader has yet to copy " + format.Plural(unsaved, "cache")
}

func lostCachesItem(r pqcache.Report) Item {
	it := Item{
		Kind: CachesMissing, Title: "Caches of post-quantum keys are lost", Grace: cacheGrace,
		Action: "Start the members that are down. Otherwise upload the folder pq-caches of a backup, " +
			"or repeat keysteward pq build or keysteward keys import.",
		Command: "keysteward restore caches FOLDER",
	}
	effect := "Such a key cannot be registered"
	if r.LostRequested > 0 {
		it.Kind, it.Grace = CachesLost, lostCacheGrace
		effect = "That key is in a request, and cannot sign without its caches"
	}
	it.Text = withReason(fmt.Sprintf("No reachable member has %s, such as one of validator 0x%x. %s",
		format.Plural(r.Lost, "cache"), r.LostExample, effect), r.Problem)
	return it
}
