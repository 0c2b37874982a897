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

// audience says which callers see an event. A caller that is not limited to namespaces, projects or
// pools sees every event, except that the audience auditReaders also requires the role admin or
// auditor.
type audience int

const (
	// Only admins and auditors see the event. This is the default for unknown actions.
	auditReaders     audience = iota
	unlimitedCallers          // Only callers with access to the whole cluster see the event.
	podViewers                // The object is a pod. Callers that see the pod see the event.
	// The object is a key. [seesKeyEvent] says who sees the event.
	keyViewers
	// The object is a pool. Callers with access to the pool see the event.
	poolViewers
	// The object is in a project. Callers that see the project see the event.
	projectViewers
	allCallers
)

// topics says which area an event belongs to, and who may see it. The map key is the prefix of the
// audit action, such as "pool" for "pool.put".
var topics = map[string]struct {
	area wire.Area
	audience
}{
	"allocation":    {wire.AreaKeys, podViewers},
	"lease":         {wire.AreaKeys, podViewers},
	"key":           {wire.AreaKeys, keyViewers},
	"keys":          {wire.AreaKeys, unlimitedCallers},
	"deposit":       {wire.AreaDeposits, keyViewers},
	"stake":         {wire.AreaDeposits, keyViewers},
	"deposits":      {wire.AreaDeposits, unlimitedCallers},
	"pool":          {wire.AreaKeys, poolViewers},
	"account":       {wire.AreaDeposits, unlimitedCallers},
	"spare-keys":    {wire.AreaDeposits, unlimitedCallers},
	"project":       {wire.AreaClouds, projectViewers},
	"cloud":         {wire.AreaClouds, projectViewers},
	"reference":     {wire.AreaClouds, projectViewers},
	"permission":    {wire.AreaClouds, projectViewers},
	"quota":         {wire.AreaClouds, projectViewers},
	"key-values":    {wire.AreaClouds, projectViewers},
	"certificate":   {wire.AreaClouds, projectViewers},
	"kubeconfig":    {wire.AreaClouds, projectViewers},
	"provider":      {wire.AreaClouds, unlimitedCallers},
	"cluster":       {wire.AreaClouds, unlimitedCallers},
	"session":       {wire.AreaCluster, allCallers},
	"leadership":    {wire.AreaCluster, unlimitedCallers},
	"member":        {wire.AreaCluster, unlimitedCallers},
	"feature-level": {wire.AreaCluster, unlimitedCallers},
	"backup":        {wire.AreaCluster, unlimitedCallers},
	"restore":       {wire.AreaCluster, unlimitedCallers},
}

func topicOf(a *fsmpb.Audit) (wire.Area, audience) {
	action := auditaction.Named(a.GetAction())
	switch action {
	case auditaction.KeyDisclose, auditaction.PoolPod, auditaction.PoolLeave:
		return wire.AreaKeys, podViewers
	case auditaction.AllocationDrop: // Its keys are retired, and no longer those of the pod.
		return wire.AreaKeys, unlimitedCallers
	case auditaction.KeysOffer:
		return wire.AreaKeys, poolViewers
	}
	t := topics[action.Noun()]
	return cmp.Or(t.area, wire.AreaCluster), t.audience
}

// callerSees reports whether the caller gets an event for the record.
func callerSees(view *fsm.View, c *access.Caller, a *fsmpb.Audit) bool {
	_, who := topicOf(a)
	if !c.Limited() {
		return who != auditReaders || c.ReadsAudit()
	}
	first, remainder, _ := strings.Cut(a.GetObject(), "/")
	switch who {
	case podViewers:
		return c.Sees(first, remainder)
	case poolViewers:
		return c.HasPool(first)
	case projectViewers:
		return c.SeesProject(first)
	case keyViewers:
		for one := range view.Unfold(a) {
			if seesKeyEvent(view, c, one) {
				return true
			}
		}
		return false
	default:
		return who == allCallers
	}
}

// hidesDetail reports whether the record's author and detail must be hidden from the caller. These
// fields can mention something outside the caller's limits, such as an earlier holder of a key.
func hidesDetail(c *access.Caller, a *fsmpb.Audit) bool {
	if !c.Limited() {
		return false
	}
	_, who := topicOf(a)
	mayBeOfOtherPool := who == podViewers && len(c.Pools) > 0 && !namesPoolOf(c, a)
	return who == keyViewers || mayBeOfOtherPool || refusalOf(a) != ""
}

// namesPoolOf reports whether the record says that it is about one of the caller's pools. Records
// of allocations name no pool, so they can be about an earlier pod that had the same name but
// belonged to another pool.
func namesPoolOf(c *access.Caller, a *fsmpb.Audit) bool {
	action := auditaction.Named(a.GetAction())
	if action != auditaction.PoolPod && action != auditaction.PoolLeave {
		return false
	}
	pool, _, found := strings.Cut(a.GetDetail(), ", UID ")
	return found && slices.Contains(c.Pools, pool)
}

func titleOf(a *fsmpb.Audit) string {
	action := auditaction.Named(a.GetAction())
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
	area, _ := topicOf(a)
	e := wire.Event{
		ID: position{rd.history, a.GetSeq()}.String(), Seq: httpserver.Int(a.GetSeq()),
		At: httpserver.Time(a.GetWallMs()), Area: area, Action: a.GetAction(), Title: titleOf(a),
		Object: cmp.Or(a.GetObject(), r.keyNames), Refused: refusalOf(a),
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
