package pods

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
)

// maxNamed limits the number of namespaces that unwatchedPods.String names.
const maxNamed = 5

// unwatchedPods summarizes the pods in unwatched namespaces that hold keys, or whose keys are in quarantine without proof.
// The termination of these pods is not observed, so an operator must confirm it.
type unwatchedPods struct {
	pods       int
	namespaces []string // The names are sorted.
}

// unwatchedPods finds the allocations without proof of termination whose pods are in unwatched namespaces.
func (w *Watcher) unwatchedPods(view *fsm.View) (e unwatchedPods) {
	if len(w.cfg.Namespaces) == 0 {
		return e
	}
	seen := make(map[string]bool)
	for a := range view.Allocations() {
		if namespace := a.GetPod().GetNamespace(); a.GetProof() == nil && w.listWatchOf(namespace) == nil {
			e.pods++
			if !seen[namespace] {
				seen[namespace] = true
				e.namespaces = append(e.namespaces, namespace)
			}
		}
	}
	slices.Sort(e.namespaces)
	return e
}

// String returns a text for operators, or "" if there are no such pods.
func (e unwatchedPods) String() string {
	if e.pods == 0 {
		return ""
	}
	names := e.namespaces
	more := ""
	if len(names) > maxNamed {
		more = fmt.Sprintf(" and %d more", len(names)-maxNamed)
		names = names[:maxNamed]
	}
	return fmt.Sprintf("%d pods hold keys in unwatched namespaces: %s%s; their keys stay assigned until keysteward release --confirm-stopped",
		e.pods, strings.Join(names, ", "), more)
}

// logUnwatchedPods logs a warning about pods in unwatched namespaces whenever its text changes.
func (r *run) logUnwatchedPods(view *fsm.View) {
	is := r.w.unwatchedPods(view).String()
	if is != r.unwatchedPods && is != "" {
		r.w.log.Warn("pods hold keys in unwatched namespaces", "code", CodeNotFollowed, "reason", is)
	}
	r.unwatchedPods = is
}
