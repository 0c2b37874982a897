// Package events turns audit records into events that all roles can read. It serves them as a list and as a stream of
// server-sent events.
//
// Audit records are replicated, so every node has the same events with the same IDs. A stream only remembers its position in
// the records, and needs no queue.
package events

import (
	"cmp"
	"encoding/hex"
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

// audience says which callers see an event. A caller that is not limited to namespaces, projects or pools sees every event,
// except that the audience "admins" also requires the admin role.
type audience int

const (
	admins    audience = iota // Only admins see the event. This is the default for unknown actions.
	unlimited                 // Only callers with access to the whole cluster see the event.
	ofPod                     // The object is a pod. Callers that see the pod see the event.
	ofKey                     // The object is a key. Callers that currently have access to the key see the event.
	ofPool                    // The object is a pool. Callers with access to the pool see the event.
	ofProject                 // The object is in a project. Callers that see the project see the event.
	everybody
)

// topics says which area an event belongs to, and who may see it. The map key is the prefix of the audit action, such as
// "pool" for "pool.put".
var topics = map[string]struct {
	area wire.Area
	audience
}{
	"allocation": {wire.AreaKeys, ofPod}, "lease": {wire.AreaKeys, ofPod}, "key": {wire.AreaKeys, ofKey}, "keys": {wire.AreaKeys, unlimited},
	"deposit": {wire.AreaDeposits, ofKey}, "stake": {wire.AreaDeposits, ofKey}, "deposits": {wire.AreaDeposits, unlimited},
	"pool":    {wire.AreaKeys, ofPool},
	"account": {wire.AreaDeposits, unlimited}, "spare-keys": {wire.AreaDeposits, unlimited},
	"project": {wire.AreaClouds, ofProject}, "cloud": {wire.AreaClouds, ofProject}, "reference": {wire.AreaClouds, ofProject},
	"permission": {wire.AreaClouds, ofProject}, "quota": {wire.AreaClouds, ofProject}, "key-values": {wire.AreaClouds, ofProject},
	"certificate": {wire.AreaClouds, ofProject}, "kubeconfig": {wire.AreaClouds, ofProject},
	"provider": {wire.AreaClouds, unlimited}, "cluster": {wire.AreaClouds, unlimited},
	"session": {wire.AreaCluster, everybody}, "leadership": {wire.AreaCluster, unlimited}, "member": {wire.AreaCluster, unlimited},
	"feature-level": {wire.AreaCluster, unlimited}, "backup": {wire.AreaCluster, unlimited}, "restore": {wire.AreaCluster, unlimited},
}

func topicOf(a *fsmpb.Audit) (wire.Area, audience) {
	action := auditaction.Named(a.GetAction())
	switch action {
	case auditaction.KeyDisclose, auditaction.PoolPod, auditaction.PoolLeave:
		return wire.AreaKeys, ofPod
	case auditaction.AllocationDrop: // Callers with limits see no events of retired keys.
		return wire.AreaKeys, unlimited
	case auditaction.KeysOffer:
		return wire.AreaKeys, ofPool
	}
	t := topics[action.Noun()]
	return cmp.Or(t.area, wire.AreaCluster), t.audience
}

// sees reports whether the caller gets an event for the record.
func sees(view *fsm.View, c *access.Caller, a *fsmpb.Audit) bool {
	_, who := topicOf(a)
	if !c.Limited() {
		return who != admins || c.Role == access.RoleAdmin
	}
	first, rest, _ := strings.Cut(a.GetObject(), "/")
	switch who {
	case ofPod:
		return c.Sees(first, rest)
	case ofPool:
		return c.HasPool(first)
	case ofProject:
		return c.SeesProject(first)
	case ofKey:
		pubkey, _ := hex.DecodeString(strings.TrimPrefix(first, "0x"))
		k := view.Key(pubkey)
		return k != nil && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED && c.SeesKey(k)
	default:
		return who == everybody
	}
}

// hidesDetail reports whether the record's author and detail must be hidden from the caller. These fields can mention
// something outside the caller's limits, such as an earlier holder of a key.
func hidesDetail(c *access.Caller, a *fsmpb.Audit) bool {
	if !c.Limited() {
		return false
	}
	_, who := topicOf(a)
	mayBeOfOtherPool := who == ofPod && len(c.Pools) > 0 && !namesPoolOf(c, a)
	return who == ofKey || mayBeOfOtherPool || refusalOf(a) != ""
}

// namesPoolOf reports whether the record says that it is about one of the caller's pools. Records of
// allocations name no pool, so they can be about an earlier pod of the same name in another.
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
	// Only refused signatures are recorded, so their title already says so.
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

// authorOf returns the name of the record's caller. A leader that acts on its own can have none, and has its node ID in place of
// an address.
func authorOf(view *fsm.View, a *fsmpb.Audit) string {
	if name := a.GetCaller().GetName(); name != "" {
		return name
	}
	return strings.TrimSpace("leader " + view.Member(a.GetCaller().GetRemote()).GetName())
}

func eventOf(view *fsm.View, history string, a *fsmpb.Audit, hideDetail bool) wire.Event {
	area, _ := topicOf(a)
	e := wire.Event{
		ID: position{history, a.GetSeq()}.String(), Seq: httpserver.Int(a.GetSeq()), At: httpserver.Time(a.GetWallMs()),
		Area: area, Action: a.GetAction(), Title: titleOf(a), Object: a.GetObject(), Refused: refusalOf(a),
	}
	if !hideDetail {
		e.By = authorOf(view, a)
		e.Detail = detailOf(a)
	}
	r := record{a, hideDetail}
	e.Summary = r.summary(view)
	e.Note = r.note(e.Detail)
	return e
}
