package events

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const defaultLimit = 100

// Filter selects events. A field with its zero value does not restrict the selection.
type Filter struct {
	// Before selects the events with a lower sequence number.
	Before uint64
	Area   wire.Area
	// Search is a text that must occur in the summary, title, action, object, detail or caller.
	// Package searchtext has its forms.
	Search string
	// Namespace selects the events of the pods in that namespace. Pod narrows that to one pod.
	Namespace, Pod string
	// Limit is the maximum number of events to return. 0 means 100.
	Limit int
}

// List returns the events that the caller can see, newest first. nextBefore is the Filter.Before
// for the next page, or 0 on the last page.
func List(view *fsm.View, caller access.Caller, f Filter) (list []wire.Event, nextBefore uint64) {
	rd := newReader(view, &caller)
	for r := range rd.selectRecords(f) {
		if len(list) == cmp.Or(f.Limit, defaultLimit) {
			return list, r.GetSeq() + 1
		}
		list = append(list, rd.eventOf(r))
	}
	return list, 0
}

// selectRecords iterates over the records that pass the filter and that the caller can see, newest
// first.
func (rd *reader) selectRecords(f Filter) iter.Seq[record] {
	view := rd.view
	end := headOf(view).seq + 1
	search := searchtext.Parse(f.Search)
	keys := searchedKeys(view, search)
	return func(yield func(record) bool) {
		for a := range newestFirst(view, min(end, cmp.Or(f.Before, end))) {
			a = rd.withVisiblePods(a)
			if (f.Area != "" && areaOf(a) != f.Area) || !f.hasPodOf(a) {
				continue
			}
			a = rd.partFor(a, keys)
			r := record{Audit: a, detailHidden: hidesDetail(rd.caller, a)}
			if r.mentions(rd, search) && callerSees(view, rd.caller, a) && !yield(r) {
				return
			}
		}
	}
}

func (f Filter) hasPodOf(a *fsmpb.Audit) bool {
	return f.Namespace == "" || slices.ContainsFunc(podsOf(a), func(name string) bool {
		namespace, pod, _ := strings.Cut(name, "/")
		return namespace == f.Namespace && (f.Pod == "" || pod == f.Pod)
	})
}

// podsOf returns NAMESPACE/NAME of each pod that the record, or its pause, is about.
func podsOf(a *fsmpb.Audit) []string {
	if actionOf(a) == auditaction.AllocationDrop {
		return []string{a.GetObject()}
	}
	return fsm.PodsIn(a)
}

func (r record) mentions(rd *reader, search searchtext.Search) bool {
	if search.Text() == "" || anyContains(search, r.GetAction(), r.GetObject(), titleOf(r.Audit)) {
		return true
	}
	if !r.detailHidden && anyContains(search, searchedDetail(r.Audit), rd.authorOf(r.Audit)) {
		return true
	}
	// Every key in a summary also occurs in its record. A search for a key, which is frequent, can
	// therefore skip building the summary.
	return !strings.HasPrefix(search.Text(), "0x") && anyContains(search, r.summary(rd.view))
}

// newestFirst iterates backward over the records. It reads them in blocks, because the state can
// only iterate forward.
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

func anyContains(search searchtext.Search, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		if !strings.HasPrefix(text, "0x") || strings.Contains(text, " ") {
			// Keys and hashes are already in lower case.
			text = strings.ToLower(text)
		}
		return search.In(text)
	})
}
