package checks

import (
	"iter"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// MaxPerCode is the maximum number of listed items with the same code. It keeps the list readable
// when, for example, all pods wait for keys.
const MaxPerCode = 20

// List has the items at one time. All callers share it, so neither it nor its items may be
// modified.
//
// Its maps find the items of an object by their scope, including those that are summed up or have a
// stand-in. They omit pauses of pods and pools, because health reads those from the current state.
type List struct {
	// OfPool is by name, and OfKey by the raw public key.
	OfPool, OfKey map[string][]*Item
	// InPool and InPod have the items about single keys of a pool or pod.
	InPool, InPod map[string][]*Item
	// ofPod is by NAMESPACE/NAME or UID.
	ofPod map[string][]*Item

	// scanItems is shared with other lists.
	items, scanItems []Item
}

// All iterates over all items, whoever sees them.
func (l *List) All() iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		for _, items := range [][]Item{l.items, l.scanItems} {
			for i := range items {
				if !yield(&items[i]) {
					return
				}
			}
		}
	}
}

// For iterates over the items that are listed for the caller, without the limit of [MaxPerCode].
func (l *List) For(c *access.Caller) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		for it := range l.All() {
			if it.isListedFor(c) && !yield(it) {
				return
			}
		}
	}
}

// Counts returns how many items of each kind are listed for a caller without limits. The alerts go
// by these counts.
func (l *List) Counts() map[*Kind]int {
	counts := make(map[*Kind]int)
	for it := range l.For(&access.Caller{}) {
		counts[it.Kind]++
	}
	return counts
}

// First returns the first item that has one of the kinds, or nil. It skips those of the scan.
func (l *List) First(kinds ...*Kind) *Item {
	for i := range l.items {
		if slices.Contains(kinds, l.items[i].Kind) {
			return &l.items[i]
		}
	}
	return nil
}

// Outage returns the item which says that the cluster cannot work, or nil.
func (l *List) Outage() *Item { return l.First(NoLeader, WritesStalled) }

func (l *List) index(view *fsm.View) {
	l.OfPool = make(map[string][]*Item)
	l.OfKey = make(map[string][]*Item)
	l.InPool = make(map[string][]*Item)
	l.InPod = make(map[string][]*Item)
	l.ofPod = make(map[string][]*Item)
	for it := range l.All() {
		add := func(to map[string][]*Item, name string) { to[name] = append(to[name], it) }
		if pool, isKeys := it.Scope.KeysOfPool(); isKeys {
			add(l.InPool, pool)
		}
		if k := keyOf(view, it); k != nil {
			add(l.OfKey, string(k.GetPubkey()))
			add(l.InPool, view.PoolOf(k))
			if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
				add(l.InPod, k.GetHolder().FullName())
			}
		}
		if it.Kind == SigningPaused || it.Scope.Name() == "" {
			continue
		}
		if pool, isPool := it.Scope.Pool(); isPool {
			add(l.OfPool, pool)
		}
		if _, _, isPod := it.Scope.Pod(); isPod {
			add(l.ofPod, it.Scope.Name())
		}
	}
}

func keyOf(view *fsm.View, it *Item) *fsmpb.Key {
	if pubkey, isKey := it.Scope.Key(); isKey {
		return view.Key(pubkey)
	}
	return nil
}

// AboutPod returns the items of a pod, in a new slice.
func (l *List) AboutPod(p *fsmpb.Pod) []*Item {
	return slices.Concat(l.ofPod[p.FullName()], l.ofPod[p.GetUid()])
}

// AboutPool returns the items of a pool that have one of the kinds, in a new slice.
func (l *List) AboutPool(pool string, kinds ...*Kind) (items []*Item) {
	for _, it := range l.OfPool[pool] {
		if slices.Contains(kinds, it.Kind) {
			items = append(items, it)
		}
	}
	return items
}

// Attention returns the first [MaxPerCode] items of each kind, the most urgent first.
func Attention(items iter.Seq[*Item], c *access.Caller) wire.Attention {
	a := wire.Attention{Items: []wire.AttentionItem{}}
	var shown []*Item
	listed := make(map[*Kind]int)
	for it := range items {
		a.Total++
		listed[it.Kind]++
		if listed[it.Kind] <= MaxPerCode {
			shown = append(shown, it)
		}
	}
	slices.SortFunc(shown, mostUrgentFirst)
	for _, it := range shown {
		a.Items = append(a.Items, it.ToWire(c))
	}
	return a
}

// VisibleWithStandIns returns those of the items and their stand-ins that the caller sees, without
// duplicates and the most urgent first.
func VisibleWithStandIns(items []*Item, c *access.Caller) (shown []*Item) {
	seen := make(map[itemID]bool, len(items))
	for _, own := range items {
		for _, it := range append([]*Item{own}, own.standIns...) {
			if !seen[it.id()] && it.Scope.IsVisibleTo(c) {
				shown = append(shown, it)
			}
			seen[it.id()] = true
		}
	}
	slices.SortFunc(shown, mostUrgentFirst)
	return shown
}
