package events

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// seesPodEvent reports whether a limited caller gets the event of a record about one pod. That
// depends on the pools that the pod was in at the time. Only for a record that does not store them,
// its present pools decide.
func seesPodEvent(c *access.Caller, pod string, a *fsmpb.Audit) bool {
	namespace, name, _ := strings.Cut(pod, "/")
	pools, isStored := fsm.PoolsIn(a)
	if !isStored || len(c.Pools) == 0 {
		return c.Sees(namespace, name)
	}
	isHidden := func(pool string) bool { return !c.SeesInPool(namespace, name, pool) }
	return len(pools) > 0 && !slices.ContainsFunc(pools, isHidden)
}

// seesPauseEvent reports whether a limited caller gets the event of a record about one target.
func seesPauseEvent(view *fsm.View, c *access.Caller, a *fsmpb.Audit) bool {
	t := fsm.ParseTarget(a.GetObject())
	if t.GetScope() == fsmpb.PauseTarget_SCOPE_POD && t.GetPool() == "" {
		return seesPodEvent(c, t.GetName(), a)
	}
	return c.SeesPause(view, t)
}

// isAboutKeys reports whether the record of a pause is about single keys.
func isAboutKeys(a *fsmpb.Audit) bool {
	_, isGroup := fsm.GroupOf(a)
	return isGroup || fsm.ParseTarget(a.GetObject()).GetScope() == fsmpb.PauseTarget_SCOPE_KEY
}

// hasOwnPauseEvent reports whether the caller's event of a pause can lack some of the targets.
func (rd *reader) hasOwnPauseEvent(a *fsmpb.Audit) bool {
	return rd.caller.Limited() && actionOf(a).Audience() == auditaction.PauseViewers
}

// withVisiblePods returns the record of a pause without the pods that the caller does not see. If
// she sees none, it returns the record itself.
func (rd *reader) withVisiblePods(a *fsmpb.Audit) *fsmpb.Audit {
	if !rd.hasOwnPauseEvent(a) || len(fsm.PodsIn(a)) < 2 {
		return a
	}
	var visible []*fsmpb.Audit
	for one := range rd.view.Unfold(a) {
		if seesPauseEvent(rd.view, rd.caller, one) {
			visible = append(visible, one)
		}
	}
	if len(visible) == 0 {
		return a
	}
	return fsm.FoldPods(visible)
}
