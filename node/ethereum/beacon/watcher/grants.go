package watcher

import (
	"maps"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Grants knows since when pods have had their keys. An allocation's own time cannot tell, because
// retiring one key resets it, although the pod goes on with the others. The zero value is ready to
// use. A value is never modified, so it can be shared.
type Grants struct {
	// restore is the number of the last restore, and next is the first unread audit record.
	restore, next uint64
	byPod         map[string]grant
}

// grant has the times, in Unix milliseconds, at which a pod last got keys and lost a retired key.
type grant struct{ granted, dropped int64 }

// Updated returns the grants after the new audit records of the view.
func (g Grants) Updated(view *fsm.View) Grants {
	if restore := view.Meta().GetRestore().GetNumber(); restore != g.restore {
		g = Grants{restore: restore}
	}
	changed := make(map[string]grant)
	for a := range view.Audit(g.next) {
		g.next = a.GetSeq() + 1
		pod := a.GetObject()
		switch action := auditaction.Named(a.GetAction()); {
		case a.GetOutcome() != audit.OutcomeDone:
		case action == auditaction.AllocationGrant, action == auditaction.AllocationWake:
			changed[pod] = grant{granted: a.GetWallMs()}
		case action == auditaction.AllocationDrop:
			changed[pod] = grant{max(g.byPod[pod].granted, changed[pod].granted), a.GetWallMs()}
		}
	}
	if len(changed) == 0 {
		return g
	}
	all := make(map[string]grant, len(g.byPod))
	maps.Copy(all, g.byPod)
	maps.Copy(all, changed)
	maps.DeleteFunc(all, func(pod string, _ grant) bool {
		namespace, name, _ := strings.Cut(pod, "/")
		return view.Allocation(namespace, name) == nil
	})
	g.byPod = all
	return g
}

// SinceWallMs returns when a pod last got keys, given the time in its allocation. It returns 0 if
// that was before the oldest audit record.
func (g Grants) SinceWallMs(pod *fsmpb.Pod, ofAllocation int64) int64 {
	if known := g.byPod[pod.FullName()]; known.dropped == ofAllocation {
		return known.granted
	}
	return ofAllocation
}
