package events

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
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

// searchedKeys returns the keys whose public key begins with the search text.
func searchedKeys(view *fsm.View, lowerCase string) (keys []*fsmpb.Key) {
	const minDigits = 4
	digits := strings.TrimPrefix(lowerCase, "0x")
	from, err := hex.DecodeString(digits + strings.Repeat("0", len(digits)%2))
	if err != nil || len(digits) < minDigits {
		return nil
	}
	for k := range view.Keys(from) {
		if len(keys) == maxSearchedKeys || !strings.HasPrefix(httpserver.Hex(k.GetPubkey()), "0x"+digits) {
			break
		}
		keys = append(keys, k)
	}
	return keys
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
