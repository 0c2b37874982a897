package pods

import (
	"cmp"
	"slices"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

const (
	// keepUnreferenced is how long a deleted pod is remembered if the replicated state has no
	// allocation or request for it. An allocation or request may still appear, because this node's
	// state can lag behind the leader's, and because a pod can be deleted while its keys are being
	// assigned.
	keepUnreferenced = 10 * time.Minute
	// maxUnreferenced limits how many deleted pods without an allocation or request are remembered.
	// At the limit, they take about 2 MB.
	maxUnreferenced = 8192
)

// pastPod is the last known status of a pod whose object no longer exists.
type pastPod struct {
	last podproof.PodStatus
	// deleted is set if a watch reported the deletion. Otherwise the pod was only missing from a
	// list.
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

// rememberMissingLocked remembers the last status of a pod that has disappeared without a deletion
// event. It does so only if the pod has an allocation or a request.
func (w *Watcher) rememberMissingLocked(s *podproof.PodStatus) {
	if past := w.pastPods[s.UID]; past == nil && w.referenced(s) {
		w.pastPods[s.UID] = &pastPod{last: *s, at: w.cfg.now()}
	}
}

// referenced reports whether the pod has an allocation or a request in the applied state.
func (w *Watcher) referenced(s *podproof.PodStatus) bool {
	view := w.cfg.View()
	if view.Allocation(s.Namespace, s.Name).GetPod().GetUid() == s.UID {
		return true
	}
	return view.Request(s.Namespace, s.Name).GetPod().GetUid() == s.UID
}

// limitPastPodsLocked limits the number of remembered pods.
func (w *Watcher) limitPastPodsLocked() {
	if len(w.pastPods) > w.pastPodsLimit {
		w.forgetPastPodsLocked()
	}
}

// forgetPastPodsLocked evicts entries from the cache of deleted pods. A pod that still has an
// allocation or a request is always kept. The other pods expire after keepUnreferenced. If more
// than maxUnreferenced of them remain, the oldest are evicted down to half that limit, so that the
// next cleanup is not needed soon.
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
	if excess := len(unreferenced) - maxUnreferenced/2; len(unreferenced) > maxUnreferenced {
		slices.SortFunc(unreferenced, func(a, b string) int {
			return cmp.Compare(w.pastPods[a].at.UnixNano(), w.pastPods[b].at.UnixNano())
		})
		for _, uid := range unreferenced[:excess] {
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
