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
	// pastEventRetention is how long the overview warns about a past event. Such a warning must
	// expire, because there is no command with which an operator could resolve it.
	pastEventRetention = 24 * time.Hour
)

// auditHistory collects past leaders and past events from the audit records, which are the only
// source for them. It reads each record once.
type auditHistory struct {
	cluster string
	restore uint64
	next    uint64
	// leaders lists past leaders, newest first. Their names are not filled in.
	leaders []wire.Leadership
	events  []item
	// resumed has the pauses that have ended since the last call of takeResumed.
	resumed recentPauses
}

func (h *auditHistory) takeResumed() recentPauses {
	resumed := h.resumed
	h.resumed = nil
	return resumed
}

func (h *auditHistory) read(view *fsm.View, now time.Time) {
	if m := view.Meta(); m.GetClusterId() != h.cluster || m.GetRestore().GetNumber() != h.restore {
		*h = auditHistory{cluster: m.GetClusterId(), restore: m.GetRestore().GetNumber()}
	}
	for a := range view.Audit(h.next) {
		h.next = a.GetSeq() + 1
		if a.GetOutcome() != audit.OutcomeDone {
			continue
		}
		switch auditaction.Named(a.GetAction()) {
		case auditaction.SessionBegin:
			l := wire.Leadership{
				Node:  a.GetObject(),
				Term:  httpserver.Int(a.GetTerm()),
				Since: httpserver.Time(a.GetWallMs()),
			}
			h.leaders = slices.Insert(h.leaders[:min(len(h.leaders), maxLeaders-1)], 0, l)
		case auditaction.SigningResume:
			if h.resumed == nil {
				h.resumed = make(recentPauses)
			}
			for one := range view.Unfold(a) {
				h.resumed[one.GetObject()] = httpserver.Time(a.GetWallMs())
			}
		case auditaction.KeyRetire:
			for one := range view.Unfold(a) {
				h.events = append(h.events, retirementItems(view, one)...)
			}
		case auditaction.StakeIgnored:
			h.events = append(h.events, ignoredStakeChangeItem(a))
		}
	}
	h.events = slices.DeleteFunc(h.events, func(it item) bool { return now.Sub(it.since) > pastEventRetention })
}

// namedLeaders returns the past leaders with their names. Names are looked up here and not when the
// record is read, because the first leader announces its name only after its election.
func (h *auditHistory) namedLeaders(view *fsm.View) []wire.Leadership {
	list := slices.Clone(h.leaders)
	for i := range list {
		list[i].Name = memberName(view, list[i].Node)
	}
	return list
}
