package pods

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
)

// maxNamed limits the namespaces in a text.
const maxNamed = 5

// unwatchedPods are pods with keys, or with quarantined keys without proof, in unwatched
// namespaces: their termination is not observed, so an operator must confirm it.
type unwatchedPods struct {
	pods       int
	namespaces []string // sorted
}

// unwatchedPods counts them in the state.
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

// String returns a text for operators; empty if there are none.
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

// logUnwatchedPods logs changes.
func (r *run) logUnwatchedPods(view *fsm.View) {
	is := r.w.unwatchedPods(view).String()
	if is != r.unwatchedPods && is != "" {
		r.w.log.Warn("pods hold keys in unwatched namespaces", "code", CodeNotFollowed, "reason", is)
	}
	r.unwatchedPods = is
}
