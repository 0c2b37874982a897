package overview

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
)

const (
	maxLeaders = 10
	// eventShown is how long the overview warns about a past event. Such a warning must expire, because there is no command
	// with which an operator could resolve it.
	eventShown = 24 * time.Hour
)

// history collects past leaders and past events from the audit records, which are the only source for them. It reads each
// record once.
type history struct {
	cluster string
	restore uint64
	next    uint64
	leaders []wire.Leadership // leaders lists past leaders, newest first. Their names are not filled in.
	events  []item
}

func (h *history) read(view *fsm.View, now time.Time) {
	if m := view.Meta(); m.GetClusterId() != h.cluster || m.GetRestore().GetNumber() != h.restore {
		*h = history{cluster: m.GetClusterId(), restore: m.GetRestore().GetNumber()}
	}
	for a := range view.Audit(h.next) {
		h.next = a.GetSeq() + 1
		if a.GetOutcome() != audit.OutcomeDone {
			continue
		}
		switch auditaction.Named(a.GetAction()) {
		case auditaction.SessionBegin:
			l := wire.Leadership{Node: a.GetObject(), Term: httpserver.Int(a.GetTerm()), Since: httpserver.Time(a.GetWallMs())}
			h.leaders = slices.Insert(h.leaders[:min(len(h.leaders), maxLeaders-1)], 0, l)
		case auditaction.KeyRetire:
			h.events = append(h.events, retirementItems(view, a)...)
		case auditaction.StakeIgnored:
			h.events = append(h.events, ignoredItem(a))
		}
	}
	h.events = slices.DeleteFunc(h.events, func(it item) bool { return now.Sub(it.since) > eventShown })
}

// namedLeaders returns the past leaders with their names. Names are looked up here and not when the record is read, because
// the first leader announces its name only after its election.
func (h *history) namedLeaders(view *fsm.View) []wire.Leadership {
	list := slices.Clone(h.leaders)
	for i := range list {
		list[i].Name = nameOf(view, list[i].Node)
	}
	return list
}
