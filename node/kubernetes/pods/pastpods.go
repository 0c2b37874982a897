package pods

import (
	"cmp"
	"slices"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

const (
	// keepUnreferenced is how long a deleted pod is remembered if the state does not reference it. The reference may still
	// arrive: this node's state may be behind the leader's, and a pod may be deleted while it gets its keys.
	keepUnreferenced = 10 * time.Minute
	// maxUnreferenced limits the number of such pods. They take about 2 MB at the limit.
	maxUnreferenced = 8192
)

// pastPod is the last known status of a pod whose object no longer exists.
type pastPod struct {
	last podproof.PodStatus
	// deleted is set if a watch reported the deletion. Otherwise the pod was only missing from a list.
	deleted bool
	at      time.Time
}

// rememberDeletedLocked remembers the last status of a pod whose deletion a watch reported.
func (w *Watcher) rememberDeletedLocked(pod *core.Pod) {
	s := podproof.ReadPod(pod)
	w.pastPods[s.UID] = &pastPod{last: s, deleted: true, at: w.cfg.now()}
	w.limitPastPodsLocked()
	w.notifyLocked()
}

// rememberMissingLocked remembers the last status of a pod that is missing from a list, if the
// state references it.
func (w *Watcher) rememberMissingLocked(s *podproof.PodStatus) {
	if past := w.pastPods[s.UID]; past == nil && w.referenced(s) {
		w.pastPods[s.UID] = &pastPod{last: *s, at: w.cfg.now()}
	}
}

// referenced reports whether the pod has an allocation or a request in the applied state.
func (w *Watcher) referenced(s *podproof.PodStatus) bool {
	view := w.cfg.View()
	return view.Allocation(s.Namespace, s.Name).GetPod().GetUid() == s.UID || view.Request(s.Namespace, s.Name).GetPod().GetUid() == s.UID
}

// limitPastPodsLocked limits the number of remembered pods.
func (w *Watcher) limitPastPodsLocked() {
	if len(w.pastPods) > w.pastPodsLimit {
		w.forgetPastPodsLocked()
	}
}

// forgetPastPodsLocked drops the pods that the state does not reference and that are older than keepUnreferenced. If more
// than maxUnreferenced remain, it keeps only the newest maxUnreferenced/2, so that the cleanup is rarely needed.
func (w *Watcher) forgetPastPodsLocked() {
	now := w.cfg.now()
	var unreferenced []string
	for uid, past := range w.pastPods {
		switch {
		case w.referenced(&past.last):
		case now.Sub(past.at) > keepUnreferenced:
			delete(w.pastPods, uid)
		default:
			unreferenced = append(unreferenced, uid)
		}
	}
	if over := len(unreferenced) - maxUnreferenced/2; len(unreferenced) > maxUnreferenced {
		slices.SortFunc(unreferenced, func(a, b string) int { return cmp.Compare(w.pastPods[a].at.UnixNano(), w.pastPods[b].at.UnixNano()) })
		for _, uid := range unreferenced[:over] {
			delete(w.pastPods, uid)
		}
	}
	for uid, a := range w.absent {
		if !w.referenced(&podproof.PodStatus{Namespace: a.name.namespace, Name: a.name.name, UID: uid}) {
			delete(w.absent, uid)
		}
	}
	w.pastPodsLimit = len(w.pastPods) + maxUnreferenced
}
