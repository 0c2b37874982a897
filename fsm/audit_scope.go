package fsm

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A pod can leave its pool, and its name can then serve another one. So a record about a pod stores
// the pod's pools, and the owner of a pool gets the events of exactly the time when the pod was
// hers.

const poolSeparator = ","

// rowOfPod is an allocation, a request, or another row that is about one pod in one pool.
type rowOfPod interface {
	GetPod() *fsmpb.Pod
	GetPool() uint32
}

// recordPod records a change of the row, which the state need not have any longer.
func (w *entryTxn) recordPod(action auditaction.Action, row rowOfPod, detail string) {
	w.record(action, row.GetPod().FullName(), detail, w.view().PoolName(row.GetPool()))
}

// podPoolsFor returns what a new record stores. Unless its writer has named the pool, that is what
// the state says about the record's pods.
func (w *entryTxn) podPoolsFor(a *fsmpb.Audit) []string {
	if !w.follows(recordsStorePools) {
		return nil
	}
	if named := a.GetPodPools(); len(named) > 0 {
		return named
	}
	var entries []string
	for _, pod := range PodsIn(a) {
		namespace, name, _ := strings.Cut(pod, "/")
		entries = append(entries, strings.Join(slices.Compact(w.view().PoolsOfPod(namespace, name)), poolSeparator))
	}
	return entries
}

// PodsIn returns NAMESPACE/NAME of each pod whose viewers get the record's event.
func PodsIn(a *fsmpb.Audit) (names []string) {
	switch actionOf(a).Audience() {
	case auditaction.PodViewers:
		return []string{a.GetObject()}
	case auditaction.PauseViewers:
		for _, t := range TargetsIn(a) {
			if t.GetScope() == fsmpb.PauseTarget_SCOPE_POD {
				names = append(names, t.GetName())
			}
		}
	default:
	}
	return names
}

// PoolsIn returns the pools that the pod of a record was in. The record must be about one pod (see
// [View.Unfold]). One from before [DefaultsLevel] does not store them.
func PoolsIn(a *fsmpb.Audit) (pools []string, isStored bool) {
	entries := a.GetPodPools()
	if len(entries) != 1 || entries[0] == "" {
		return nil, len(entries) > 0
	}
	return strings.Split(entries[0], poolSeparator), true
}
