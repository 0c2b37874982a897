package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
)

// maxPerCode is the maximum number of listed items with the same code. It keeps the list readable
// when, for example, all pods wait for keys.
const maxPerCode = 20

// item is a problem that needs a person's attention. It has the content of a [wire.AttentionItem],
// and the rules for when and to whom it is shown.
type item struct {
	kind                         *attention.Kind
	object                       string
	title, text, action, command string
	// since is when the problem began. It is zero if the state does not record the start time. In
	// that case [Service.itemsPastGrace] fills it in.
	since time.Time
	// isStartUnknown is set if the problem may be much older than since.
	isStartUnknown bool
	// began is shown instead of since, if it is set. It is the start of a fault that became a
	// problem only by lasting. Causes and the order of items go by since.
	began time.Time
	// keys has the first keys that miss their attestations.
	keys []string
	// age is how long the problem has already lasted when this node first notices it. It is used
	// only if since is zero.
	age time.Duration
	// grace is how long the problem may last before the item is shown.
	grace time.Duration
	// visibleToLimited decides whether the item is shown to a caller who can access only part of
	// the cluster, such as one pool. If it is nil, the item is hidden from all such callers.
	// Callers with access to the whole cluster always see the item.
	visibleToLimited func(*access.Caller) bool
	// summedUpFor hides the item from the callers who see another item that includes it. It may be
	// nil.
	summedUpFor func(*access.Caller) bool
	// standIns are the items of causes that fully explain this item. A caller who sees one of them
	// does not see this item.
	standIns []*item
	// reason tells apart the items of one kind, if a cause explains only some of them.
	reason string
	// pool is set if the item has no object, and is about several keys of that pool.
	pool string
}

type itemKey struct {
	kind          *attention.Kind
	object, title string
}

func allCallers(*access.Caller) bool { return true }

func seesPod(namespace, name string) func(*access.Caller) bool {
	return func(c *access.Caller) bool { return c.Sees(namespace, name) }
}

// sighting is when this node first noticed a problem.
type sighting struct {
	at time.Time
	// wasStarting means that the problem may have begun before this node did.
	wasStarting bool
}

// itemsPastGrace returns the attention items that have lasted at least their grace period. An item
// without a start time gets the time at which this node first noticed it.
func (s *Service) itemsPastGrace(now time.Time, isStarting bool, items []item) (due []item) {
	seen := make(map[itemKey]sighting, len(items))
	for _, it := range items {
		key := itemKey{it.kind, it.object, it.title}
		first := sighting{at: it.since}
		if it.since.IsZero() {
			first = cmp.Or(s.firstSeen[key], sighting{now.Add(-it.age), isStarting})
		}
		seen[key] = first
		it.since = first.at
		it.isStartUnknown = it.isStartUnknown || first.wasStarting
		if it.grace == 0 || now.Sub(it.since) >= it.grace {
			due = append(due, it)
		}
	}
	s.firstSeen = seen
	return due
}

func (it *item) isVisibleTo(c *access.Caller) bool {
	return !c.Limited() || (it.visibleToLimited != nil && it.visibleToLimited(c))
}

func (ov *fullOverview) eachItem(c *access.Caller, visit func(*item)) {
	for _, items := range [][]item{ov.items, ov.scanItems} {
		for i := range items {
			it := &items[i]
			summedUp := it.summedUpFor != nil && it.summedUpFor(c)
			if it.isVisibleTo(c) && !summedUp && !it.hasStandIn(c) {
				visit(it)
			}
		}
	}
}

func (ov *fullOverview) attention(c *access.Caller) wire.Attention {
	a := wire.Attention{Items: []wire.AttentionItem{}}
	var shown []*item
	listed := make(map[*attention.Kind]int)
	ov.eachItem(c, func(it *item) {
		a.Total++
		listed[it.kind]++
		if listed[it.kind] <= maxPerCode {
			shown = append(shown, it)
		}
	})
	slices.SortFunc(shown, mostUrgentFirst)
	for _, it := range shown {
		a.Items = append(a.Items, it.toWire())
	}
	return a
}

// losingDuties has the kinds which say that duties are lost.
var losingDuties = []*attention.Kind{
	attention.NoLeader, attention.WritesStalled, attention.SourceNotJustified, attention.AttestationRefused,
	attention.TokenExpired, attention.DutiesMissed, attention.PoolStopped, attention.KeysUnserved, attention.KeysIdle,
	attention.ProposalsFailing, attention.BlockMissed, attention.BlockLost, attention.PayloadLost,
}

func mostUrgentFirst(a, b *item) int {
	rank := func(it *item) int {
		if slices.Contains(losingDuties, it.kind) {
			return 0
		}
		return 1
	}
	// Severities are compared as strings: "critical" sorts before "warning".
	return cmp.Or(
		cmp.Compare(a.kind.Severity(), b.kind.Severity()), cmp.Compare(rank(a), rank(b)),
		a.since.Compare(b.since), cmp.Compare(a.title, b.title), cmp.Compare(a.object, b.object),
	)
}

// start returns when the fault began, or the zero time if that is unknown.
func (it *item) start() time.Time {
	if it.isStartUnknown || !it.began.IsZero() {
		return it.began
	}
	return it.since
}

func (it *item) toWire() wire.AttentionItem {
	return wire.AttentionItem{
		Code:         it.kind.Code(),
		Severity:     it.kind.Severity(),
		Area:         it.kind.Area(),
		Object:       it.object,
		Since:        cmp.Or(it.began, it.since).UTC(),
		SinceUnknown: it.start().IsZero(),
		Title:        it.title,
		Text:         it.text,
		Action:       it.action,
		Command:      it.command,
	}
}
