package page

import (
	"cmp"
	"encoding/hex"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	pageRows = 50
	// pageKeys ends a page of pods early, as soon as the listed pods hold this many keys in total.
	// It bounds the work for one page, because each table row sums up all keys of its pod.
	pageKeys = 5000
	// fewKeys is the threshold for expanding rows: if a page has at most this many keys, its pods
	// are expanded by default.
	fewKeys = 12
)

type assignmentList struct {
	Namespaces []string
	Pods       []podRow
	Columns    columns
	Keys       keyTable
	// Matches is the number of pods on all pages.
	Matches int
	Next    string
}

// namespaceTotals holds the totals for one namespace. Only the pods that match the search are
// counted.
type namespaceTotals struct {
	Name                string
	Pods, Keys, Waiting int
	// counted prevents a key that several pods share from being counted twice. Keys of the default
	// pool are left out, because they are never shared.
	counted map[string]bool
}

func (g *namespaceTotals) countKeys(p listedPod) {
	if p.holding.Pool == 0 {
		g.Keys += len(p.holding.Keys)
		return
	}
	for _, key := range p.holding.Keys {
		if !g.counted[string(key)] {
			g.counted[string(key)] = true
			g.Keys++
		}
	}
}

func namespacesOf(sorted []listedPod) (names []string) {
	for _, p := range sorted {
		names = append(names, p.GetNamespace())
	}
	return slices.Compact(names)
}

func (v *viewRequest) assignments() (any, error) {
	s := v.search()
	visible := s.visiblePods()
	list := &assignmentList{Namespaces: namespacesOf(visible)}
	if v.Param("by") != "key" {
		if pods, health, byPod := v.podsToList(s, visible); byPod {
			v.listPods(list, s, pods, health)
			return list, nil
		}
	}
	var err error
	list.Keys, err = v.keyTable(func(from []byte) iter.Seq[*fsmpb.Key] { return v.keysToList(s, visible, from) })
	list.Next = list.Keys.Next
	return list, err
}

// podsToList returns the pods on all pages of the list by pod. byPod is false if the search matches
// keys but no pods, so that the keys are listed instead.
func (v *viewRequest) podsToList(s *search, visible []listedPod) (pods []listedPod, health healthIndex, byPod bool) {
	pods = s.pods(visible)
	if len(pods) == 0 && len(s.named) > 0 {
		return nil, nil, false
	}
	health = v.healthOf(overview.Filter{Namespace: s.namespace})
	if wanted := v.wantedHealth(); wanted != "" {
		pods = slices.DeleteFunc(pods, func(p listedPod) bool { return health[p.FullName()].State != wanted })
	}
	return pods, health, true
}

// keysToList iterates over the list by key, starting at from.
func (v *viewRequest) keysToList(s *search, visible []listedPod, from []byte) iter.Seq[*fsmpb.Key] {
	wanted := v.wantedHealth()
	return func(yield func(*fsmpb.Key) bool) {
		for k := range s.keys(visible, from) {
			matches := wanted == "" || v.cfg.Overview.HealthOfKey(v.call.Caller, v.state, k).State == wanted
			if matches && !yield(k) {
				return
			}
		}
	}
}

// keyTable is one page of a list of keys.
type keyTable struct {
	Rows    []keyRow
	Columns columns
	Next    string
}

func (v *viewRequest) keyTable(keys func(from []byte) iter.Seq[*fsmpb.Key]) (table keyTable, _ error) {
	from, err := hex.DecodeString(v.Param("after"))
	if err != nil {
		return table, problem.BadField("after", "expected hex digits")
	}
	for k := range keys(from) {
		if len(table.Rows) == pageRows {
			table.Next = hex.EncodeToString(k.GetPubkey())
			break
		}
		row := v.keyRow(k)
		table.Columns.addKey(row)
		table.Rows = append(table.Rows, row)
	}
	return table, nil
}

func totalsByNamespace(pods []listedPod) map[string]*namespaceTotals {
	groups := make(map[string]*namespaceTotals)
	for _, p := range pods {
		g := groups[p.GetNamespace()]
		if g == nil {
			g = &namespaceTotals{Name: p.GetNamespace(), counted: map[string]bool{}}
			groups[g.Name] = g
		}
		g.Pods++
		g.countKeys(p)
		if p.request != nil {
			g.Waiting++
		}
	}
	return groups
}

func (v *viewRequest) listPods(list *assignmentList, s *search, pods []listedPod, health healthIndex) {
	list.Matches = len(pods)
	groups := totalsByNamespace(pods)
	namespace, name, _ := strings.Cut(v.Param("after"), "/")
	start := listedPod{Pod: &fsmpb.Pod{Namespace: namespace, Name: name}}
	first, _ := slices.BinarySearchFunc(pods, start, listedPod.compare)
	pods = pods[first:]
	keys := 0
	for i, p := range pods {
		if i == pageRows || keys >= pageKeys {
			list.Next = p.FullName()
			pods = pods[:i]
			break
		}
		keys += len(p.holding.Keys)
	}
	open := v.openPods(s, pods, keys)
	for _, p := range pods {
		row := v.podRow(s, p, slices.Contains(open, p.FullName()))
		row.Health = health[row.FullName]
		v.showSigning(&row, p)
		row.Toggle = v.Link("open", toggleOpen(open, row.FullName))
		row.Group = groups[p.GetNamespace()]
		delete(groups, p.GetNamespace())
		list.Columns.addPod(row)
		list.Pods = append(list.Pods, row)
	}
}

// maxOpen is the maximum number of expanded pods. It keeps the parameter `open` shorter than
// maxParameter.
const maxOpen = 12

func (v *viewRequest) openPods(s *search, pods []listedPod, keys int) (open []string) {
	chosen := strings.Split(v.Param("open"), ",")
	for _, p := range pods {
		byDefault := v.Param("open") == "" && (keys <= fewKeys || len(pods) == 1 || !s.matchesPod(p))
		if name := p.FullName(); len(open) < maxOpen && (byDefault || slices.Contains(chosen, name)) {
			open = append(open, name)
		}
	}
	return open
}

func toggleOpen(open []string, name string) string {
	others := slices.DeleteFunc(slices.Clone(open), func(n string) bool { return n == name })
	if len(others) == len(open) {
		others = append(others[max(0, len(others)+1-maxOpen):], name)
	}
	return cmp.Or(strings.Join(others, ","), "none")
}
