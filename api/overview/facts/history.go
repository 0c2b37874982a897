package facts

import (
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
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
	leaders     []wire.Leadership
	retirements []Retirement
	// ignored has the records of stake changes that the beacon chain ignored.
	ignored []*fsmpb.Audit
	endings endingHistory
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
		case auditaction.KeyRetire:
			for one := range view.Unfold(a) {
				h.readRetirement(view, one)
			}
		case auditaction.KeyUnorderedExit:
			for one := range view.Unfold(a) {
				h.endings.addLoss(one, false)
			}
		case auditaction.KeyExit:
			for one := range view.Unfold(a) {
				h.endings.addSignedExit(one)
			}
		case auditaction.StakeIgnored:
			h.ignored = append(h.ignored, a)
		}
	}
	isOld := func(a *fsmpb.Audit) bool { return now.Sub(httpserver.Time(a.GetWallMs())) > pastEventRetention }
	h.ignored = slices.DeleteFunc(h.ignored, isOld)
	h.retirements = slices.DeleteFunc(h.retirements, func(r Retirement) bool { return isOld(r.Record) })
}

// Retirement describes a key that was retired after a slashing or a front-run deposit.
type Retirement struct {
	audit.Retirement

	Record *fsmpb.Audit
	// Key and Pool are as they were when the record was read.
	Key  *fsmpb.Key
	Pool string
}

func (h *auditHistory) readRetirement(view *fsm.View, a *fsmpb.Audit) {
	r, _ := audit.ParseRetirement(a.GetDetail())
	if r.Reason == fsm.RetiredUnregistered {
		h.endings.addLoss(a, true)
	}
	if r.Reason != fsm.RetiredSlashed && !strings.HasPrefix(r.Text, fsm.FrontRun) {
		return
	}
	k := view.Key(pubkeyOf(a))
	h.retirements = append(h.retirements, Retirement{Retirement: r, Record: a, Key: k, Pool: view.PoolOf(k)})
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
