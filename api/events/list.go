package events

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const defaultLimit = 100

// Filter selects events. A field with its zero value does not restrict the selection.
type Filter struct {
	// Before selects the events with a lower sequence number.
	Before uint64
	Area   wire.Area
	// Search is a text that must occur in the title, action, object, detail or caller. Letter case is ignored.
	Search string
	// Limit is the maximum number of events to return. 0 means 100.
	Limit int
}

// List returns the events that the caller can see, newest first. nextBefore is the Filter.Before for the next page, or 0 on
// the last page.
func List(view *fsm.View, caller access.Caller, f Filter) (list []wire.Event, nextBefore uint64) {
	head := headOf(view)
	search := strings.ToLower(f.Search)
	for a := range newestFirst(view, min(head.seq+1, cmp.Or(f.Before, head.seq+1))) {
		if area, _ := topicOf(a); f.Area != "" && area != f.Area {
			continue
		}
		hide := hidesDetail(&caller, a)
		found := search == "" || contains(search, a.GetAction(), a.GetObject(), titleOf(a)) ||
			(!hide && contains(search, searchedDetail(a), authorOf(view, a)))
		if !found || !sees(view, &caller, a) {
			continue
		}
		if len(list) == cmp.Or(f.Limit, defaultLimit) {
			return list, a.GetSeq() + 1
		}
		list = append(list, eventOf(view, head.history, a, hide))
	}
	return list, 0
}

// newestFirst iterates backward over the records. It reads them in blocks, because the state can only iterate forward.
func newestFirst(view *fsm.View, before uint64) iter.Seq[*fsmpb.Audit] {
	const size = 256
	return func(yield func(*fsmpb.Audit) bool) {
		block := make([]*fsmpb.Audit, 0, size)
		for end := before; end > view.AuditAnchor().Seq+1; end -= min(end, size) {
			block = block[:0]
			for a := range view.Audit(end - min(end, size)) {
				if a.GetSeq() >= end {
					break
				}
				block = append(block, a)
			}
			for _, a := range slices.Backward(block) {
				if !yield(a) {
					return
				}
			}
		}
	}
}

func contains(lowerCase string, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		if !strings.HasPrefix(text, "0x") || strings.Contains(text, " ") { // Keys and hashes are already in lower case.
			text = strings.ToLower(text)
		}
		return strings.Contains(text, lowerCase)
	})
}
