// Package events turns audit records into events that all roles can read. It serves them as a list
// and as a stream of server-sent events.
//
// Audit records are replicated, so every node has the same events with the same IDs. A stream only
// remembers its position in the records, and needs no queue.
package events

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func actionOf(a *fsmpb.Audit) auditaction.Action { return auditaction.Named(a.GetAction()) }

func areaOf(a *fsmpb.Audit) wire.Area { return wire.Area(actionOf(a).Area()) }

// callerSees reports whether the caller gets an event for the record.
func callerSees(view *fsm.View, c *access.Caller, a *fsmpb.Audit) bool {
	who := actionOf(a).Audience()
	if !c.Limited() {
		return who != auditaction.AuditReaders || c.ReadsAudit()
	}
	first, _, _ := strings.Cut(a.GetObject(), "/")
	switch who {
	case auditaction.PodViewers:
		return seesPodEvent(c, a.GetObject(), a)
	case auditaction.PoolViewers:
		return c.HasPool(first)
	case auditaction.ProjectViewers:
		return c.SeesProject(first)
	case auditaction.KeyViewers:
		return seesAnyPart(view, c, a, seesKeyEvent)
	case auditaction.PauseViewers:
		return seesAnyPart(view, c, a, seesPauseEvent)
	default:
		return who == auditaction.AllCallers
	}
}

func seesAnyPart(
	view *fsm.View, c *access.Caller, a *fsmpb.Audit, sees func(*fsm.View, *access.Caller, *fsmpb.Audit) bool,
) bool {
	for one := range view.Unfold(a) {
		if sees(view, c, one) {
			return true
		}
	}
	return false
}

// hidesDetail reports whether the record's author and detail must be hidden from the caller. These
// fields can mention something outside the caller's limits, such as an earlier holder of a key.
func hidesDetail(c *access.Caller, a *fsmpb.Audit) bool {
	if !c.Limited() {
		return false
	}
	switch who := actionOf(a).Audience(); {
	case refusalOf(a) != "", who == auditaction.KeyViewers:
		return true
	case who == auditaction.PauseViewers:
		return isAboutKeys(a) && access.KeyOf(a.GetCaller()) != c.Key()
	default:
		return who == auditaction.PodViewers && len(c.Pools) > 0 && !namesPoolOf(c, a)
	}
}

// namesPoolOf reports whether the record is that of a pod in one of the caller's shared pools. The
// detail of an allocation's record can mention a pod of another pool that had the same name.
func namesPoolOf(c *access.Caller, a *fsmpb.Audit) bool {
	action := actionOf(a)
	if action != auditaction.PoolPod && action != auditaction.PoolLeave {
		return false
	}
	pool, _, found := strings.Cut(a.GetDetail(), ", UID ")
	return found && slices.Contains(c.Pools, pool)
}

func titleOf(a *fsmpb.Audit) string {
	action := actionOf(a)
	// Signing requests are recorded only if they were refused, so their title already says
	// "refused".
	if refusalOf(a) != "" && action != auditaction.KeySign {
		return "Request rejected"
	}
	return action.Title()
}

func refusalOf(a *fsmpb.Audit) string {
	if code, refused := strings.CutPrefix(a.GetOutcome(), audit.Refused("")); refused {
		return code
	}
	return ""
}

// changesNothing reports whether the record is all that its request has left in the state. Any
// action that is not listed counts as a change, so that no controller misses one.
func changesNothing(a *fsmpb.Audit) bool {
	switch actionOf(a) {
	case auditaction.KeyDisclose, auditaction.KubeconfigDisclose, auditaction.BackupMake:
		return true
	default:
		return refusalOf(a) != ""
	}
}

// reader turns the records of one state into events for one caller.
type reader struct {
	view    *fsm.View
	caller  *access.Caller
	history string
}

func newReader(view *fsm.View, caller *access.Caller) *reader {
	return &reader{view: view, caller: caller, history: headOf(view).history}
}

func (rd *reader) eventOf(r record) wire.Event {
	r = rd.withVisibleKeys(r)
	a := r.Audit
	e := wire.Event{
		ID: position{rd.history, a.GetSeq()}.String(), Seq: httpserver.Int(a.GetSeq()),
		At: httpserver.Time(a.GetWallMs()), Area: areaOf(a), Action: a.GetAction(), Title: titleOf(a),
		Object: cmp.Or(a.GetObject(), r.keyNames), Refused: refusalOf(a), Unchanged: changesNothing(a),
	}
	if r.detailHidden {
		e.Detail = ownPartOf(rd.caller, a)
	} else {
		e.By = rd.nameOf(a)
		e.Credential = rd.credentialOf(a)
		e.Detail = detailOf(a)
	}
	e.Summary = r.summary(rd.view)
	e.Note = r.extraDetail(e.Detail)
	return e
}
