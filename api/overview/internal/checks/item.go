package checks

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// Item is what a check finds: a problem that needs a person's attention.
type Item struct {
	Kind *Kind
	// Scope says what the item is about, and so who sees it. By default it is the cluster, and
	// callers with limits do not see it.
	Scope scope.Scope
	// Object names the member, host or other thing that has the problem. By default it is the name
	// of the scope.
	Object string
	// Title says what is wrong, Text what follows from it, and Action what to do. Command can be
	// empty. The title must not change while the problem lasts, or its grace period begins again.
	Title, Text, Action, Command string
	// Brief returns what a caller with limits reads instead of the object and these texts. An item
	// about a pool, pod or other part needs it if its texts name anything outside that part. An
	// item about the cluster needs it or IsPublic, or such a caller reads only the title.
	Brief func(*access.Caller) Brief
	// IsPublic is set if the texts of an item about the cluster are fit for all who see it.
	IsPublic bool
	// Grace is how long the problem may last before the item is shown.
	Grace time.Duration
	// Since is when the problem began. If it is zero, the runner fills in when this node first
	// noticed the problem, minus Age.
	Since time.Time
	Age   time.Duration
	// IsStartUnknown is set if the problem may be much older than Since.
	IsStartUnknown bool
	// Began is shown instead of Since, if it is set. It is the start of a fault that became a
	// problem only by lasting. Causes and the order of items go by Since.
	Began time.Time
	// MissingKeys has the first keys that miss their attestations.
	MissingKeys []string
	// SummedUpIn is the scope of another item that includes this one, or nil. A caller who sees
	// that scope does not see this item.
	SummedUpIn *scope.Scope
	// Reason tells apart the items of one kind, if causes or health treat them differently.
	Reason string

	// standIns are the items of causes that fully explain this item. A caller who sees one of them
	// does not see this item.
	standIns []*Item
	// explanation is what causes have put before the action.
	explanation string
	// formerPool is the pool that the item's pod was last seen in.
	formerPool string
}

// itemID identifies a problem over time.
type itemID struct {
	kind          *Kind
	object, title string
}

func (it *Item) id() itemID { return itemID{it.Kind, it.Object, it.Title} }

// isListedFor reports whether the caller sees the item, and no other that replaces it.
func (it *Item) isListedFor(c *access.Caller) bool {
	isSummedUp := it.SummedUpIn != nil && it.SummedUpIn.IsVisibleTo(c)
	isVisible := func(other *Item) bool { return other.Scope.IsVisibleTo(c) }
	return isVisible(it) && !isSummedUp && !slices.ContainsFunc(it.standIns, isVisible)
}

// Start returns when the fault began, or the zero time if that is unknown.
func (it *Item) Start() time.Time {
	if it.IsStartUnknown || !it.Began.IsZero() {
		return it.Began
	}
	return it.Since
}

// ToWire returns the item as the API shows it to the caller.
func (it *Item) ToWire(c *access.Caller) wire.AttentionItem {
	w := wire.AttentionItem{
		Code:         it.Kind.Code,
		Severity:     it.Kind.Severity,
		Area:         it.Kind.Area,
		Object:       it.Object,
		Since:        cmp.Or(it.Began, it.Since).UTC(),
		SinceUnknown: it.Start().IsZero(),
		Title:        it.Title,
		Text:         it.Text,
		Action:       it.Action,
		Command:      it.Command,
	}
	if c.Limited() {
		it.shorten(&w, c)
	}
	return w
}

func mostUrgentFirst(a, b *Item) int {
	rank := func(it *Item) int {
		switch {
		case it.Kind.LosesDuties:
			return -1
		case it.Kind.IsAhead:
			return 1
		}
		return 0
	}
	// Severities are compared as strings: "critical" sorts before "warning".
	return cmp.Or(
		cmp.Compare(a.Kind.Severity, b.Kind.Severity), cmp.Compare(rank(a), rank(b)),
		a.Since.Compare(b.Since), cmp.Compare(a.Title, b.Title), cmp.Compare(a.Object, b.Object),
	)
}

// podItem begins an item about a pod.
func podItem(kind *Kind, p *fsmpb.Pod, since time.Time) Item {
	return Item{Kind: kind, Scope: scope.Pod(p.GetNamespace(), p.GetName()), Object: p.FullName(), Since: since}
}

// holderItem begins an item about a pod, or about a pool if the holder names no pod. The title is
// the name of the pod or pool, followed by predicate.
func holderItem(kind *Kind, h duty.Holder, since time.Time, predicate string) Item {
	it := Item{Kind: kind, Scope: scope.Holder(h), Since: since}
	it.Title = it.Scope.Name() + " " + predicate
	if h.Pod == "" {
		it.Title = "Pool " + it.Title
	}
	return it
}

func holderScope(pool string, p *fsmpb.Pod) scope.Scope {
	return scope.Holder(duty.Holder{Pool: pool, Namespace: p.GetNamespace(), Pod: p.GetName()})
}

// hasLasted reports whether at least d has passed since wallMs, which is in Unix milliseconds.
func hasLasted(f *facts.Facts, wallMs int64, d time.Duration) bool {
	return f.At.Sub(time.UnixMilli(wallMs)) >= d
}
