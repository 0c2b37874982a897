package events

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

// A record can stand for a group of keys (see [fsm.View.Unfold]). It gives one event, which counts
// and names only the keys that the caller sees. A search for a key finds that key's part of it.

const (
	maxNamedKeys = 8
	// maxSearchedKeys limits the keys that a short prefix selects.
	maxSearchedKeys = 100
)

// withVisibleKeys fills in the keys of a group that the caller sees.
func (rd *reader) withVisibleKeys(r record) record {
	if _, isGroup := fsm.GroupOf(r.Audit); !isGroup {
		return r
	}
	var names []string
	count := 0
	for one := range rd.view.Unfold(r.Audit) {
		if !callerSees(rd.view, rd.caller, one) {
			continue
		}
		count++
		if count <= maxNamedKeys {
			names = append(names, strings.TrimPrefix(one.GetObject(), "key "))
		}
	}
	if count > maxNamedKeys {
		names = append(names, fmt.Sprintf("and %d more", count-maxNamedKeys))
	}
	r.keyNames = strings.Join(names, ", ")
	if r.detailHidden {
		r.keyCount = format.Plural(count, "key")
	}
	return r
}

// searchedKeys returns the keys whose first or last digits the search has.
func searchedKeys(view *fsm.View, search searchtext.Search) (keys []*fsmpb.Key) {
	const minDigits = 4
	if search.Digits() < minDigits {
		return nil
	}
	for k := range search.Keys(view) {
		if keys = append(keys, k); len(keys) == maxSearchedKeys {
			break
		}
	}
	return keys
}

// KeyNamedBy returns the only key that a search names, in full or as the web page shortens it. It
// returns nil if there is no such key.
func KeyNamedBy(view *fsm.View, typed string) *fsmpb.Key {
	search := searchtext.Parse(typed)
	if keys := searchedKeys(view, search); len(keys) == 1 && search.Digits() >= searchtext.ShownDigits {
		return keys[0]
	}
	return nil
}

// partFor returns the part of a group's record that is about the first of the keys that it lists
// and that the caller sees. If there is none, it returns the record.
func (rd *reader) partFor(a *fsmpb.Audit, keys []*fsmpb.Key) *fsmpb.Audit {
	for _, k := range keys {
		if one := fsm.UnfoldFor(a, k); one != a && callerSees(rd.view, rd.caller, one) {
			return one
		}
	}
	return a
}
